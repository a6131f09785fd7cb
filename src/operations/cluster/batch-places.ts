import type { InputName, InputPlace } from '../../records/input-place.ts'
import type { InputTable } from '../../records/input-table.ts'

/** Where each record of a batch was read, because any of them can become the first of a batch that is split off. */
export class BatchPlaces {
  readonly #lines: number[] = []
  /** Each input, with the index of its first record. */
  readonly #inputs: (InputName & { readonly start: number })[] = []

  /** Notes the rows `order[start]` up to `order[end]`, which is excluded. */
  add(table: InputTable, order: readonly number[], start: number, end: number): void {
    const { file, unit } = table.input
    const last = this.#inputs.at(-1)
    if (last === undefined || last.file !== file || last.unit !== unit)
      this.#inputs.push({ file, unit, start: this.#lines.length })
    for (let index = start; index < end; index++)
      this.#lines.push(table.lines[order[index] ?? 0] ?? 0)
  }

  at(index: number): InputPlace {
    const input = this.#inputs.findLast(({ start }) => start <= index)
    return { file: input?.file, unit: input?.unit, line: this.#lines[index] ?? 0 }
  }
}
