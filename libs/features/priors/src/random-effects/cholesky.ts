/**
 * Solves linear systems with a symmetric positive definite matrix A, by its Cholesky factorisation A = L L'. Matrices
 * are stored by rows.
 */

/** Rounding can make a pivot of a nearly singular matrix zero or negative. */
const MIN_PIVOT = 1e-300;

/**
 * Overwrites the lower triangle of A with L, and returns log|A|. For j < i, with sums over k < j and k < i:
 *
 *     L[i, j] = (A[i, j] - Σ L[i, k] L[j, k]) / L[j, j]
 *     L[i, i] = sqrt(A[i, i] - Σ L[i, k]²)
 */
export function factorise(matrix: Float64Array, size: number): number {
  let logDeterminant = 0;
  for (let i = 0; i < size; i++) {
    for (let j = 0; j <= i; j++) {
      let remainder = matrix[i * size + j];
      for (let k = 0; k < j; k++) remainder -= matrix[i * size + k] * matrix[j * size + k];
      if (j < i) {
        matrix[i * size + j] = remainder / matrix[j * size + j];
      } else {
        const pivot = Math.max(remainder, MIN_PIVOT);
        matrix[i * size + i] = Math.sqrt(pivot);
        logDeterminant += Math.log(pivot);
      }
    }
  }
  return logDeterminant;
}

/**
 * Overwrites the right-hand side b with the solution of A x = b. It solves L z = b forwards, and then L' x = z
 * backwards.
 * @param from The entries of b before this index must be zero, and their solution is not computed.
 */
export function solveFactorised(factor: Float64Array, rightSide: Float64Array, size: number, from = 0): void {
  for (let i = from; i < size; i++) {
    let remainder = rightSide[i];
    for (let k = from; k < i; k++) remainder -= factor[i * size + k] * rightSide[k];
    rightSide[i] = remainder / factor[i * size + i];
  }
  for (let i = size - 1; i >= from; i--) {
    let remainder = rightSide[i];
    for (let k = i + 1; k < size; k++) remainder -= factor[k * size + i] * rightSide[k];
    rightSide[i] = remainder / factor[i * size + i];
  }
}

/** Returns A⁻¹. It is symmetric, so only the part of each column on and below the diagonal is solved for. */
export function invertFactorised(factor: Float64Array, size: number): Float64Array {
  const inverse = new Float64Array(size * size);
  const column = new Float64Array(size);
  for (let j = 0; j < size; j++) {
    column.fill(0);
    column[j] = 1;
    solveFactorised(factor, column, size, j);
    for (let i = j; i < size; i++) {
      inverse[i * size + j] = column[i];
      inverse[j * size + i] = column[i];
    }
  }
  return inverse;
}
