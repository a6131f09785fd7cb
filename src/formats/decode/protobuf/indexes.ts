/**
 * Reads, writes and resolves the message indexes that Confluent's Protobuf serializers put after
 * the schema id. The indexes are a path: the position of a message in its `.proto` file, and then
 * that of each nested message.
 */
import { decodeVarint, encodeVarint, sizeOfVarint } from '../../../base/bytes/varint.ts'
import { InvalidInputError } from '../../../base/errors.ts'

const MAX_DEPTH = 100
/**
 * The lowest possible tag of a field. No message begins with a lower byte, whereas nearly all
 * message indexes do.
 */
export const LOWEST_TAG = 8

/** A message of a `.proto` file, with its nested messages in the order of the file. */
export interface MessageNode {
  /**
   * The message's name, or undefined for the message that a compiler generates for the entries of a
   * map.
   */
  readonly name: string | undefined
  readonly nested: MessageNode[]
}

const COMMENT_OR_STRING = /\/\/.*|\/\*[^]*?\*\/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'/g
const STRUCTURE = /\bmessage\s+(\w+)\s*\{|\bgroup\s+([A-Z]\w*)\s*=[^{;]*\{|\bmap\s*<|[{}]/g

/**
 * Returns the tree of messages in a valid `.proto` text. The list of protobufjs cannot be used,
 * because it lacks the entries of maps and includes the messages of other files.
 */
export function messagesOf(text: string): MessageNode[] {
  const top: MessageNode[] = []
  const open = [top]
  for (const [token, message, group] of text.replace(COMMENT_OR_STRING, ' ').matchAll(STRUCTURE)) {
    const inside = open.at(-1) ?? top
    if (token === '}') open.pop()
    else if (token === '{') open.push(inside)
    else {
      const node = { name: message ?? group, nested: [] }
      inside.push(node)
      if (node.name !== undefined) open.push(node.nested)
    }
  }
  return top
}

/**
 * Returns the names of the messages that the indexes `path` can stand for. Serializers that use the
 * descriptor, such as Python's, count the entries of maps among the nested messages. Java's leaves
 * them out if it normalizes the schema.
 *
 * @returns at most two names, of which the one according to the descriptor comes first
 */
export function messageNamesAt(
  messages: readonly MessageNode[],
  path: readonly number[],
): string[] {
  const nameAt = (countsEntries: boolean): string | undefined => {
    const names: string[] = []
    let nested = messages
    for (const index of path) {
      const found = nested.filter(({ name }) => countsEntries || name !== undefined)[index]
      if (found?.name === undefined) return undefined
      names.push(found.name)
      nested = found.nested
    }
    return names.join('.')
  }
  return [...new Set([nameAt(true), nameAt(false)])].filter((name) => name !== undefined)
}

/** Lists all messages with their full names and their indexes in the descriptor. */
export function indexesByName(
  messages: readonly MessageNode[],
  prefix: string,
  outer: readonly number[] = [],
): { readonly name: string; readonly path: readonly number[] }[] {
  return messages.flatMap(({ name, nested }, index) => {
    const own = { name: `${prefix}.${name}`, path: [...outer, index] }
    return name === undefined ? [] : [own, ...indexesByName(nested, own.name, own.path)]
  })
}

export function writeIndexes(path: readonly number[]): Buffer {
  const numbers = path.length === 1 && path[0] === 0 ? path : [path.length, ...path]
  const bytes = Buffer.allocUnsafe(numbers.reduce((sum, each) => sum + sizeOfVarint(each), 0))
  let at = 0
  for (const each of numbers) at = encodeVarint(bytes, at, each)
  return bytes
}

/**
 * Reads the indexes at the start of `bytes`, and returns them with their length in bytes. Throws
 * InvalidInputError if they are missing or truncated.
 */
export function readIndexes(bytes: Buffer): {
  readonly path: readonly number[]
  readonly length: number
} {
  const count = decodeVarint(bytes, 0, bytes.length)
  if (count === undefined || count.value < 0 || count.value > MAX_DEPTH) {
    throw new InvalidInputError('the Protobuf message indexes are missing after the schema id')
  }
  if (count.value === 0) return { path: [0], length: count.next }
  const path: number[] = []
  let at = count.next
  while (path.length < count.value) {
    const index = decodeVarint(bytes, at, bytes.length)
    if (index === undefined)
      throw new InvalidInputError('the Protobuf message indexes are truncated')
    path.push(index.value)
    at = index.next
  }
  return { path, length: at }
}
