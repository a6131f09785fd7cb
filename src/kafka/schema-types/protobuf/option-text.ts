/** Prints and normalizes the options of a `.proto` file, for its canonical text. */
import { checkNestingLevel } from '../limits.ts'
import type { Option, OptionValue } from './model.ts'

export function optionText({ name, value }: Option): string {
  return `${name} = ${valueText(value)}`
}

function valueText(value: OptionValue): string {
  if (typeof value === 'string') return value
  if (Array.isArray(value)) return `[${value.map(valueText).join(', ')}]`
  return `{${value.members.map((each) => `${each.name}: ${valueText(each.value)}`).join(', ')}}`
}

/** Splits an option name such as `(shop.rule).least` into its first part and the rest. */
export function splitOptionName(name: string): readonly [first: string, rest: string] {
  const [, first = '', rest = ''] = /^([([].*?[)\]]|\w+)\.?(.*)$/.exec(name) ?? []
  return [first, rest]
}

/**
 * Rewrites options so that equal ones have one spelling: dotted names become messages, repeated
 * members become lists, and names and map entries are sorted.
 */
export function normalizedOptions(options: readonly Option[], level = 0): Option[] {
  checkNestingLevel(level)
  // The features of an edition keep their dotted names, because parsers expect those.
  const split = (name: string): readonly [string, string] =>
    level === 0 && name.startsWith('features.') ? [name, ''] : splitOptionName(name)
  // An extension's name stands in parentheses at the top level, and in square brackets inside a
  // message.
  const byName = Map.groupBy(options, ({ name }) =>
    split(name)[0].replace(/^\((.*)\)$/, level === 0 ? '$&' : '[$1]'),
  )
  return [...byName.keys()].sort().flatMap((name): Option | Option[] => {
    const parts = (byName.get(name) ?? []).map((each) => ({ ...each, name: split(each.name)[1] }))
    const members = parts.filter((each) => each.name !== '')
    const values = [
      ...parts.flatMap((each) => (each.name === '' ? itemsOf(each.value) : [])),
      ...(members.length > 0 ? [{ members }] : []),
    ].map((value) =>
      typeof value === 'string'
        ? value
        : { members: normalizedOptions(membersIn(value), level + 1) },
    )
    // Values that all have exactly the members `key` and `value` are the entries of a map, and are
    // sorted by key.
    const keyOf = (value: OptionValue): string => valueText(membersIn(value)[0]?.value ?? '')
    if (
      values.every(
        (value) =>
          membersIn(value)
            .map((each) => each.name)
            .join() === 'key,value',
      )
    )
      values.sort((a, b) => Number(keyOf(a) > keyOf(b)) - Number(keyOf(a) < keyOf(b)))
    return level > 0 && values.length > 1
      ? { name, value: values }
      : values.map((value) => ({ name, value }))
  })
}

function itemsOf(value: OptionValue): OptionValue[] {
  return Array.isArray(value) ? value.flatMap(itemsOf) : [value]
}

export function membersIn(value: OptionValue | undefined): Option[] {
  return typeof value === 'object' && 'members' in value ? value.members : []
}
