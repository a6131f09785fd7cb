/** The text of an Avro, Protobuf or JSON schema, with the schemas that it refers to. */
export interface Schema {
  readonly text: string
  /** The schema's type, `AVRO`, `PROTOBUF` or `JSON`, if a registry has given it. */
  readonly type?: string | undefined
  /** The referenced schemas, each with the name that this schema uses for it. */
  readonly references: readonly { readonly name: string; readonly schema: Schema }[]
}
