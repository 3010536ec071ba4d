/** Trains a multinomial logistic regression model with AdaGrad, and quantizes it for storage. */
import { type Label, LABELS } from '@secagg/tasks/internal/find-task';
import { FEATURE_BITS, featuresOf, type StoredWeights } from '@secagg/tasks/internal/weights';
import { shuffle } from '@secagg/test-support/random';

export interface LabelledPrompt {
  readonly text: string;
  readonly task: Label;
  readonly source: string;
}

const EPOCHS = 5;
const LEARNING_RATE = 0.5;
const L2_PENALTY = 2e-6;
/** Only this many features are stored: those whose weights differ most between labels. */
const MAX_FEATURES = 20_000;
/** The temperature and the threshold were tuned on sources that were held out from training. */
const TEMPERATURE = 0.85;
const THRESHOLD = 0.7;

/** The probability of omitting a feature from a training step, so that the model does not rely on exact phrases. */
const DROPOUT = 0.4;
const LABEL_COUNT = LABELS.length;

interface TrainedModel {
  /** Indexed by feature, then by label. */
  readonly weights: Float32Array;
  readonly bias: Float64Array;
}

/** Trains the model. The result depends only on the prompts and on the sequence of random numbers. */
export function train(prompts: readonly LabelledPrompt[], random: () => number): TrainedModel {
  const weights = new Float32Array(2 ** FEATURE_BITS * LABEL_COUNT);
  const squares = new Float32Array(weights.length).fill(1e-3);
  const bias = new Float64Array(LABEL_COUNT);
  const biasSquares = new Float64Array(LABEL_COUNT).fill(1);
  const examples = prompts.map(({ text, task }) => {
    const { features, values } = featuresOf(text);
    return { features: features.slice(), values: values.slice(), label: LABELS.indexOf(task) };
  });
  // The square root is a compromise between weighting all prompts equally and weighting all labels equally.
  const labelWeights = LABELS.map((task) => {
    const count = prompts.filter((prompt) => prompt.task === task).length;
    return Math.sqrt(prompts.length / LABEL_COUNT / Math.max(1, count));
  });
  const gradients = new Float64Array(LABEL_COUNT);
  for (let pass = 0; pass < EPOCHS; pass++) {
    shuffle(examples, random);
    for (const { features, values: allValues, label } of examples) {
      const values = allValues.map((value) => (random() < DROPOUT ? 0 : value / (1 - DROPOUT)));
      gradients.set(bias);
      for (let i = 0; i < features.length; i++)
        for (let k = 0, offset = features[i] * LABEL_COUNT; k < LABEL_COUNT; k++)
          gradients[k] += values[i] * weights[offset + k];
      const highest = Math.max(...gradients);
      let sum = 0;
      for (let k = 0; k < LABEL_COUNT; k++) sum += gradients[k] = Math.exp(gradients[k] - highest);
      for (let k = 0; k < LABEL_COUNT; k++) {
        gradients[k] = labelWeights[label] * (gradients[k] / sum - Number(k === label));
        biasSquares[k] += gradients[k] ** 2;
        bias[k] -= (0.1 * gradients[k]) / Math.sqrt(biasSquares[k]);
      }
      for (let i = 0; i < features.length; i++)
        for (let k = 0, offset = features[i] * LABEL_COUNT; k < LABEL_COUNT && values[i] !== 0; k++) {
          const gradient = gradients[k] * values[i] + L2_PENALTY * weights[offset + k];
          squares[offset + k] += gradient * gradient;
          weights[offset + k] -= (LEARNING_RATE * gradient) / Math.sqrt(squares[offset + k]);
        }
    }
  }
  return { weights, bias };
}

/** Selects the most informative features and quantizes each weight to one byte. */
export function quantize({ weights, bias }: TrainedModel): StoredWeights {
  const getRow = (feature: number): Float32Array =>
    weights.subarray(feature * LABEL_COUNT, (feature + 1) * LABEL_COUNT);
  const spread = Float64Array.from({ length: 2 ** FEATURE_BITS }, (_, feature) => {
    const row = getRow(feature);
    return Math.max(...row) - Math.min(...row);
  });
  const features = [...spread.keys()]
    .filter((feature) => spread[feature] > 0)
    .sort((a, b) => spread[b] - spread[a])
    .slice(0, MAX_FEATURES)
    .sort((a, b) => a - b);
  const selected = features.flatMap((feature) => [...getRow(feature)]);
  const scale = selected.reduce((max, weight) => Math.max(max, Math.abs(weight)), 0) / 127;
  const quantized = selected.map((weight) => Math.round(weight / scale));
  return {
    scale,
    bias: [...bias].map((value) => Number(value.toFixed(4))),
    temperature: TEMPERATURE,
    threshold: THRESHOLD,
    features: Buffer.from(Uint32Array.from(features).buffer).toString('base64'),
    values: Buffer.from(Int8Array.from(quantized).buffer).toString('base64'),
  };
}
