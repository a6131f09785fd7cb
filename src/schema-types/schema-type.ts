import type { Comparison, Problem } from './comparison.ts'

/** A schema of any type. */
export interface ParsedSchema<Model = unknown> {
  readonly model: Model
  /** Throws InvalidInputError for what a new schema may not have, although older registries have stored it. */
  validate?(): Promise<void> | void
  /** The canonical text, which is stored. */
  text(normalize?: boolean): string
  /**
   * A key that all spellings share which Confluent's registry takes for the same schema.
   * @param isResolved Avro's referenced types count as written out
   */
  identity(normalize: boolean, isResolved?: boolean): string
  /** Avro: the canonical text with the referenced types written out. */
  resolved?(normalize?: boolean): string
  /** Protobuf: the descriptor in base64. */
  serialized?(): Promise<string>
  /** Why this schema cannot read what another of its type has written. */
  problemsReading(writer: Model, comparison: Comparison): Problem[]
}
