import type { SchemaComparison, Problem } from './comparison.ts'

/**
 * A parsed schema of Avro, Protobuf or JSON Schema, with the operations that a schema registry
 * needs. `Model` is the parsed form of that type.
 */
export interface ParsedSchema<Model = unknown> {
  readonly model: Model
  /**
   * Applies the stricter checks for a new schema, which schemas that older registries have stored
   * may fail. Throws InvalidInputError.
   */
  validate?(): Promise<void> | void
  /** Returns the canonical text, which a registry stores. */
  text(normalize?: boolean): string
  /**
   * Returns a key that is equal for all spellings that Confluent's registry treats as the same
   * schema.
   *
   * @param isResolved Whether Avro's referenced types count as if they were written out.
   */
  identity(normalize: boolean, isResolved?: boolean): string
  /**
   * Returns the canonical text with the referenced types written out. Only Avro has this method.
   */
  resolved?(normalize?: boolean): string
  /** Returns the file's descriptor in base64. Only Protobuf has this method. */
  serialized?(): Promise<string>
  /**
   * Returns the reasons why this schema cannot read data that was written with `writer`, a schema
   * of the same type. The list is empty if it can.
   */
  problemsReading(writer: Model, comparison: SchemaComparison): Problem[]
}
