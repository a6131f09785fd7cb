import type { InputPlace } from './input-place.ts'
import type { InputTable } from './input-table.ts'

/**
 * Remembers the input file and line from which each record of a batch was read, for error messages.
 * Every record needs its place, because any of them may be rejected, or become the first record of
 * a batch that is split off.
 */
export class BatchPlaces {
  #count = 0
  /**
   * Runs of records from consecutive lines. Each run takes two numbers: the index of its first
   * record, and that record's line.
   */
  readonly #runs: number[] = []
  #nextLine = -1
  /** The inputs that the records came from, in order, each with the index of its first record. */
  readonly #inputs: (Omit<InputPlace, 'line'> & { readonly start: number })[] = []

  /**
   * Records the places of the rows from `start` up to `end`, which is excluded. If `order` is
   * given, both are indexes into it.
   */
  add(table: InputTable, order: readonly number[] | undefined, start: number, end: number): void {
    const { lines, input } = table
    const { file, unit } = input
    const last = this.#inputs.at(-1)
    if (last === undefined || last.file !== file || last.unit !== unit)
      this.#inputs.push({ file, unit, start: this.#count })
    // An input without a unit is a single record, so no message shows a line for it.
    for (let index = start; index < end && unit !== undefined; index++) {
      const line = lines[order?.[index] ?? index] ?? 0
      if (line !== this.#nextLine) this.#runs.push(this.#count + index - start, line)
      this.#nextLine = line + 1
    }
    this.#count += end - start
    if (unit === undefined) this.#nextLine = -1
  }

  /** Returns the place in the input of the batch's record with this index. */
  at(index: number): InputPlace {
    const input = this.#inputs.findLast(({ start }) => start <= index)
    const run = this.#runs.findLastIndex((first, at) => at % 2 === 0 && first <= index)
    const [first = index, line = 0] = run < 0 ? [] : this.#runs.slice(run, run + 2)
    return { file: input?.file, unit: input?.unit, line: line + index - first }
  }
}
