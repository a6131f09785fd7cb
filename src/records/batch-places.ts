import type { InputPlace } from './input-place.ts'
import type { InputTable } from './input-table.ts'

/** Where each record of a batch was read, because any of them may be refused, or begin a batch that is split off. */
export class BatchPlaces {
  #count = 0
  /** Each run of consecutive lines has two numbers: the index of its first record, and that record's line. */
  readonly #runs: number[] = []
  #nextLine = -1
  /** Each input, with the index of its first record. */
  readonly #inputs: (Omit<InputPlace, 'line'> & { readonly start: number })[] = []

  /** Notes the rows from `start` up to `end`, which is excluded. With an order, these are indexes into it. */
  add(table: InputTable, order: readonly number[] | undefined, start: number, end: number): void {
    const { lines, input } = table
    const { file, unit } = input
    const last = this.#inputs.at(-1)
    if (last === undefined || last.file !== file || last.unit !== unit)
      this.#inputs.push({ file, unit, start: this.#count })
    // Without a unit, no message shows a line.
    for (let index = start; index < end && unit !== undefined; index++) {
      const line = lines[order?.[index] ?? index] ?? 0
      if (line !== this.#nextLine) this.#runs.push(this.#count + index - start, line)
      this.#nextLine = line + 1
    }
    this.#count += end - start
    if (unit === undefined) this.#nextLine = -1
  }

  at(index: number): InputPlace {
    const input = this.#inputs.findLast(({ start }) => start <= index)
    const run = this.#runs.findLastIndex((first, at) => at % 2 === 0 && first <= index)
    const [first = index, line = 0] = run < 0 ? [] : this.#runs.slice(run, run + 2)
    return { file: input?.file, unit: input?.unit, line: line + index - first }
  }
}
