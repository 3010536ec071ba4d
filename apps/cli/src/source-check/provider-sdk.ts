/** Determines whether an instrumentation for the provider's SDK could help. */
import { type IncomingHttpHeaders } from 'node:http';

/** Frameworks often replace the SDK's user agent, but retain its other headers. The SDKs for .NET have no others. */
export const isSdkRequest = (headers: IncomingHttpHeaders): boolean =>
  'x-stainless-lang' in headers || /\b(?:Async)?(?:Azure)?(?:OpenAI|Anthropic)\//.test(headers['user-agent'] ?? '');

/** Recognises the tracers of the packages that the remedies recommend. */
export const isRecommendedTracer = (tracer: string): boolean =>
  /openinference[.-]instrumentation[.-](?:openai|anthropic)$/.test(tracer);
