import type { Comparison, Problem } from './comparison.ts'

/** A schema of any type. */
export interface ParsedSchema<Model = unknown> {
  readonly model: Model
  /** Throws InvalidInputError for what a new schema may not have, although older registries have stored it. */
  validate?(): Promise<void> | void
  /** The canonical text. Two schemas are the same if it and their references are equal. */
  text(normalize?: boolean): string
  /** Avro: the canonical text with the referenced types written out. */
  resolved?(normalize?: boolean): string
  /** Protobuf: the descriptor in base64. */
  serialized?(): Promise<string>
  /** Why this schema cannot read what another of its type has written. */
  problemsReading(writer: Model, comparison: Comparison): Problem[]
}
