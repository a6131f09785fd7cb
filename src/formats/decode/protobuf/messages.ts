import type protobuf from 'protobufjs'
import { protobufRoot } from '../../../kafka/schema-types/protobuf/protobufjs-root.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'
import { indexesByName, type MessageNode, messagesOf, messageNamesAt } from './indexes.ts'

/** Returns the full name of a message as users write it, without the leading dot. */
export function messageNameOf(type: protobuf.Type): string {
  return type.fullName.slice(1)
}

/**
 * Whether a message is not nested in another. A nested message is usually only a part of its
 * parent, so it is not considered for a value that names no type.
 */
export function isOutermost({ parent }: protobuf.Type): boolean {
  return parent === null || !('fieldsArray' in parent)
}

/**
 * Returns the message with exactly this full name, or undefined. The lookup of protobufjs would
 * also match the end of a name.
 */
export function findMessage(root: protobuf.Root, name: string): protobuf.Type | undefined {
  const found = root.lookup(`.${name}`)
  return found?.fullName === `.${name}` && 'fieldsArray' in found && 'oneofsArray' in found
    ? (found as protobuf.Type)
    : undefined
}

/**
 * Finds the messages of a Protobuf schema by their names or by Confluent's message indexes
 * (formats/decode/protobuf/indexes.ts), for the decoder and the encoder.
 */
export class ProtobufMessages {
  /**
   * The messages of the file itself, without those of its imports, in the file's order and with
   * their indexes.
   */
  readonly own = new Map<protobuf.Type, readonly number[]>()
  readonly root: protobuf.Root
  readonly #nodes: readonly MessageNode[]
  readonly #prefix: string

  static async of(schema: Schema, library: typeof protobuf): Promise<ProtobufMessages> {
    return new ProtobufMessages(schema.text, await protobufRoot(schema, library))
  }

  private constructor(text: string, { root, package: prefix }: protobuf.IParserResult) {
    this.root = root
    this.#nodes = messagesOf(text)
    this.#prefix = prefix ? `.${prefix}` : ''
    for (const { name, path } of indexesByName(this.#nodes, this.#prefix))
      this.own.set(root.lookupType(name), path)
  }

  /** Returns the messages that the indexes can stand for, as {@link messageNamesAt} finds them. */
  at(path: readonly number[]): protobuf.Type[] {
    return messageNamesAt(this.#nodes, path).map((name) =>
      this.root.lookupType(`${this.#prefix}.${name}`),
    )
  }

  /**
   * Whether the indexes count the entry message of a map, so that serializers may disagree on their
   * meaning.
   */
  countsMaps(path: readonly number[]): boolean {
    let nodes = this.#nodes
    for (const index of path) {
      if (nodes.slice(0, index).some(({ name }) => name === undefined)) return true
      nodes = nodes[index]?.nested ?? []
    }
    return false
  }

  /**
   * Returns the message that the user means by `FILE#name`: the one with that full name, or else
   * the least nested message of the file whose name ends with it. Returns undefined if there is
   * none.
   */
  named(name: string, onNote?: (text: string) => void): protobuf.Type | undefined {
    const bare = name.replace(/^\./, '')
    const exact = name.includes('.') ? findMessage(this.root, bare) : undefined
    if (exact !== undefined) return exact
    const [first, second] = [...this.own]
      .filter(([type]) => type.fullName.endsWith(`.${bare}`))
      .sort(([, a], [, b]) => a.length - b.length)
    if (first !== undefined && first[1].length === second?.[1].length) {
      onNote?.(
        `#${name} is taken for ${messageNameOf(first[0])}, but may also mean ${messageNameOf(second[0])}; a full name decides`,
      )
    }
    return first?.[0]
  }
}
