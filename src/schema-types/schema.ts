/** A schema as text, with those that it refers to. */
export interface Schema {
  readonly text: string
  /** `AVRO`, `PROTOBUF` or `JSON`, if a registry says so. */
  readonly type?: string | undefined
  /** By the names that the schema uses for them. */
  readonly references: readonly { readonly name: string; readonly schema: Schema }[]
}
