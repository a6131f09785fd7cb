import { quotedList } from './record-groups.ts'

/**
 * Makes the column names of an input table unique, by numbering each repetition: `total`,
 * `total_2`. A JSON object would keep only one of them.
 *
 * @param names The names; undefined for an empty column.
 */
export function distinctNames<Name extends string | undefined>(
  names: readonly Name[],
  onNote?: (text: string) => void,
): (Name | string)[] {
  const given = new Set<string | undefined>(names)
  const counts = new Map<string, number>()
  const renamed: string[] = []
  const distinct = names.map((name) => {
    if (name === undefined) return name
    let count = (counts.get(name) ?? 0) + 1
    while (count > 1 && given.has(`${name}_${count}`)) count++
    counts.set(name, count)
    if (count === 1) return name
    renamed.push(`${name}_${count}`)
    return `${name}_${count}`
  })
  if (renamed.length > 0)
    onNote?.(`columns that repeat a name are numbered: ${quotedList(renamed)}`)
  return distinct
}
