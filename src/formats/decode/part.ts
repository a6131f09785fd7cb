/** One of the two parts of a record that a schema can describe. */
export type Part = 'key' | 'value'
