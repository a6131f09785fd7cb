import { AS_PRINTED, GivenValue } from '../given-value.ts'
import { JsonNodes, ROOT } from '../json-nodes.ts'
import { withPathStep, Mismatch } from '../mismatch.ts'
import { type SerializerField, unknownField } from '../serializer.ts'
import { type AvroEncoder, AvroWriter } from './writer.ts'

interface Field extends SerializerField {
  readonly name: string
  readonly quotedName: Buffer
  readonly type: AvroEncoder
  readonly writeDefault: (to: AvroWriter) => void
}

/**
 * The encoder that writes a JSON object as an Avro record. Fields are added after construction,
 * because their types may refer to the record itself.
 */
export class RecordEncoder implements AvroEncoder {
  readonly name: string
  readonly jsonKinds = ['object'] as const
  readonly kinds = ['nested'] as const
  readonly ambiguityGroup = 'object'
  readonly fields = new Map<string, Field>()
  readonly #inOrder: Field[] = []

  constructor(name: string) {
    this.name = name
  }

  /** @param defaultJson The JSON of the field's default, if it has one. */
  add(name: string, type: AvroEncoder, defaultJson: string | undefined): void {
    const field = {
      name,
      quotedName: Buffer.from(JSON.stringify(name)),
      type,
      kinds: type.kinds,
      isOptional: defaultJson !== undefined,
      writeDefault: defaultWriter(type, defaultJson),
    }
    this.fields.set(name, field)
    this.#inOrder.push(field)
  }

  write(node: number, to: AvroWriter): void {
    const { json } = to
    const members = json.hasInOrder(node, this.#inOrder) ? undefined : this.#membersOf(json, node)
    to.given.writesAs(node, this.name)
    // If the members are in the schema's order, they are walked without a map. The first value
    // follows the object's node and its first name.
    let next = node + 2
    for (const field of this.#inOrder) {
      const member = members === undefined ? next : members.get(field.name)
      try {
        if (member === undefined) field.writeDefault(to)
        else field.type.write(member, to)
      } catch (error) {
        throw withPathStep(field.name, error)
      }
      if (members === undefined) next = json.after(next) + 1
    }
  }

  #membersOf(json: JsonNodes, node: number): Map<string, number> {
    const members = json.membersOf(node)
    for (const name of members.keys())
      if (!this.fields.has(name)) throw unknownField(name, [...this.fields.keys()])
    return members
  }
}

/**
 * Returns a function that writes a field's default. The default is encoded and checked only when a
 * record first needs it, because registries contain schemas with invalid defaults.
 */
function defaultWriter(type: AvroEncoder, defaultJson: string | undefined): Field['writeDefault'] {
  let bytes: Buffer | undefined
  // This flag also ends the recursion of a default that needs itself, which is invalid.
  let isTried = false
  return (to) => {
    const { out } = to
    if (defaultJson === undefined) throw new Mismatch('it is missing, and has no default')
    // `read` would print the default that the input left out, so a union prefers a record that
    // needs none.
    to.conversions++
    if (!isTried) {
      isTried = true
      const start = out.length
      try {
        const given = new GivenValue(new JsonNodes().scanText(defaultJson), AS_PRINTED, 'user')
        type.write(ROOT, new AvroWriter(given, out, true))
        bytes = Buffer.from(out.since(start))
      } catch (error) {
        if (!(error instanceof Mismatch)) throw error
      }
      out.length = start
    }
    if (bytes === undefined) throw new Mismatch('it is missing, and its default is invalid')
    out.bytes(bytes)
  }
}
