/** Places a label next to each point of a plot, so that no label covers another label or a point. */
import { clamp } from '@secagg/schema/internal/clamp';

export interface Position {
  readonly x: number;
  readonly y: number;
}

/** A rectangle, whose position is its top left corner. */
export interface Box extends Position {
  readonly width: number;
  readonly height: number;
}

export const LABEL_HEIGHT = 14;
/** The distance between a label and the centre of its point. */
const MIN_DISTANCE = 7;
/** A label stays further from the other points, so that it cannot be mistaken for theirs. */
const POINT_CLEARANCE = 12;
/** Without this space, two labels side by side would read as one. */
const LABEL_GAP = 5;
const DISTANCE_STEP = 8;
/** Diagonals come first, because a point's intervals run along both axes. */
const DIRECTIONS = [-45, -135, 45, 135, -20, -160, 20, 160, -70, -110, 70, 110, 0, 180, -90, 90].map((degrees) => ({
  x: Math.cos((degrees * Math.PI) / 180),
  y: Math.sin((degrees * Math.PI) / 180),
}));

/** Returns the position in a box that is nearest to a point. */
export const findNearest = (box: Box, { x, y }: Position): Position => ({
  x: clamp(x, box.x, box.x + box.width),
  y: clamp(y, box.y, box.y + box.height),
});

function measureDistance(box: Box, point: Position): number {
  const { x, y } = findNearest(box, point);
  return Math.hypot(x - point.x, y - point.y);
}

const overlaps = (a: Box, b: Box): boolean =>
  a.x < b.x + b.width + LABEL_GAP && b.x < a.x + a.width + LABEL_GAP && a.y < b.y + b.height && b.y < a.y + a.height;

const contains = (area: Box, box: Box): boolean =>
  box.x >= area.x &&
  box.y >= area.y &&
  box.x + box.width <= area.x + area.width &&
  box.y + box.height <= area.y + area.height;

function* listCandidates({ x, y }: Position, width: number, maxDistance: number): Generator<Box> {
  // A box extends away from its point, and is centred on an axis along which it has not moved.
  const getShift = (direction: number): number => (Math.abs(direction) < 0.01 ? 0.5 : Number(direction < 0));
  for (let distance = MIN_DISTANCE; distance <= maxDistance; distance += DISTANCE_STEP)
    for (const direction of DIRECTIONS)
      yield {
        x: x + distance * direction.x - getShift(direction.x) * width,
        y: y + distance * direction.y - getShift(direction.y) * LABEL_HEIGHT,
        width,
        height: LABEL_HEIGHT,
      };
}

/**
 * Gives each label the nearest free place, starting with the points that have the most neighbours.
 * @returns the box of each point's label, or undefined for a label that has no place within `maxDistance`
 */
export function placeLabels(
  points: readonly Position[],
  widths: readonly number[],
  area: Box,
  maxDistance: number,
): (Box | undefined)[] {
  const crowding = points.map((a) => points.filter((b) => Math.hypot(a.x - b.x, a.y - b.y) < 3 * LABEL_HEIGHT).length);
  const boxes: (Box | undefined)[] = points.map(() => undefined);
  const isFree = (box: Box, owner: number): boolean =>
    contains(area, box) &&
    points.every((point, i) => i === owner || measureDistance(box, point) >= POINT_CLEARANCE) &&
    !boxes.some((placed) => placed && overlaps(box, placed));
  for (const i of [...points.keys()].sort((a, b) => crowding[b] - crowding[a]))
    for (const box of listCandidates(points[i], widths[i], maxDistance)) {
      if (!isFree(box, i)) continue;
      boxes[i] = box;
      break;
    }
  return boxes;
}
