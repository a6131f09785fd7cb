import type { TimeType } from './time-type.ts'

/**
 * The schema's type of a decoded value, or of a field in it, as far as the conditions of `--where`
 * need it.
 */
export interface FieldType {
  /** How the field stores a time; undefined if it is no date, time of day or timestamp. */
  readonly time?: TimeType | undefined
  /** The types of the fields of a record, by name. */
  readonly fields?: ReadonlyMap<string, FieldType>
  /** The type of the items of a list, or of the values of a map. */
  readonly item?: FieldType
  /**
   * Whether the decoder `debezium` would give the field a better type, such as a number for a
   * decimal.
   */
  readonly needsDebezium?: boolean
}

/** Returns the type of the value that is being tested; undefined if that has no schema. */
export type CurrentType = () => FieldType | undefined

/**
 * Returns a function that gives the current type of the field at the path `names`. The path is
 * looked up again only when the schema differs from that of the last call.
 */
export function typeAt(root: CurrentType, names: readonly string[]): CurrentType {
  let schema: FieldType | undefined
  let found: FieldType | undefined
  return () => {
    if (root() === schema) return found
    found = schema = root()
    for (const name of names)
      found = found?.fields?.get(name) ?? (name === 'length' ? undefined : found?.item)
    return found
  }
}
