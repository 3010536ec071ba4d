export { createRoutedModel, type RoutedModel, type RoutingControls } from './routed-model';
export type {
  ModelEntry,
  NodeHandle,
  Preference,
  Rates,
  RoutedModelOptions,
  RoutingCallOptions,
  RoutingMetadata,
  WrappableModel,
} from './options';
