/**
 * Drives the decode loop: WebAssembly code (`packages/loops/decode.c`) that turns a key or value
 * into JSON by following a plan, which is a compiled schema (formats/decode/loop/plan.ts). The loop
 * handles only ordinary values. It declines all others, and the caller then uses a decoder in
 * TypeScript.
 */
import { findLoops, type Loops } from '../../../base/platform/wasm-loops.ts'
import { type ByteWindow, findJsonLoop, type JsonLoop } from '../../../base/text/json-loop.ts'
import { isNullAt, jsonTextOf } from '../json-text.ts'
import { PLAN_NODE_KINDS, LABELS, type PlanNode } from './plan.ts'
import { shortestFloat } from '../shortest-float.ts'

/**
 * The exports of the module. `decodeValue` and `decodeCopy` return the address after their output,
 * or 0 if they decline. The address is negated if the output is bare text.
 */
interface Calls {
  readonly decodeMemory: () => number
  readonly decodeValue: (plan: number, start: number, size: number, output: number) => number
  readonly decodeCopy: (start: number, size: number, output: number) => number
}

/**
 * The size of the memory for plans, and the size of one node. Both must match
 * `packages/loops/decode.h`.
 */
const PLAN_BYTES = 4 * 1024 * 1024
const NODE_BYTES = 52

/**
 * The forms of a key or value in the output: the stored bytes, bare text, or JSON. The numbers must
 * match `packages/loops/print.c`.
 */
export const STORED_FORM = 0
export const TEXT_FORM = 1
const JSON_FORM = 2
/** The result for a key or value that the loop does not decode. */
export const DECODE_DECLINED = -1

let loop: DecodeLoop | undefined

/** Returns this thread's decode loop, or undefined where WebAssembly cannot run. */
export function findDecodeLoop(): DecodeLoop | undefined {
  const [loops, input] = [findLoops(), findJsonLoop()]
  return loops && input && (loop ??= new DecodeLoop(loops, input))
}

/**
 * Decodes keys and values into an output buffer in the module's memory. All readers in a thread
 * share one instance, so each must call {@link take} before it awaits anything.
 */
export class DecodeLoop {
  /** The number of bytes in the output. A caller may lower it to roll back its additions. */
  length = 0
  readonly #calls: Calls
  readonly #input: JsonLoop
  readonly #memory: Buffer
  readonly #plans: number
  readonly #output: number
  /** The address of each loaded plan in the module's memory, or 0 for a plan that is too large. */
  #addresses = new WeakMap<PlanNode, number>()
  /**
   * The address at which the next plan is loaded. The plans lie between the addresses `#plans` and
   * `#output`.
   */
  #free: number
  /** The plan of the previous call. Most rows have the same one, which saves a lookup. */
  #lastPlan: PlanNode | undefined
  #lastAddress = 0
  readonly #view: DataView
  /**
   * The text of the last mark as bytes. Most rows repeat it, and it is copied four bytes at a time.
   */
  readonly #mark = new DataView(new ArrayBuffer(256))
  #markText = ''

  constructor(loops: Loops, input: JsonLoop) {
    const memory = (this.#memory = Buffer.from(loops.memory))
    this.#calls = { ...(loops.calls as Calls) }
    this.#input = input
    this.#view = new DataView(loops.memory)
    this.#free = this.#plans = this.#calls.decodeMemory()
    this.#output = this.#plans + PLAN_BYTES
    loops.writeNumber = (to, number, isFloat) => {
      const text = jsonTextOf(isFloat ? shortestFloat(number) : number)
      for (let i = 0; i < text.length; i++) memory[to + i] = text.charCodeAt(i)
      return to + text.length
    }
  }

  /**
   * Appends a range of `window` to the output, decoded by `plan` or else unchanged. Returns the
   * form of the output, or `DECODE_DECLINED`.
   */
  add(plan: PlanNode | undefined, window: ByteWindow, start: number, end: number): number {
    const from = this.#input.addressOf(window, start, end)
    const address = plan && this.#addressOf(plan)
    // Either the input could not be loaded into the module's memory, or the plan is too large.
    // Without a plan, `address` is undefined.
    if (from === -1 || address === 0) return DECODE_DECLINED
    const to = this.#output + this.length
    const after =
      address === undefined
        ? this.#calls.decodeCopy(from, end - start, to)
        : this.#calls.decodeValue(address, from, end - start, to)
    if (after === 0) return DECODE_DECLINED
    // A decoded `null` is declined, because only the decoders in TypeScript mark the record so that
    // it differs from a missing key or value.
    if (plan !== undefined && after > 0 && isNullAt(this.#memory, to, after)) return DECODE_DECLINED
    this.length = Math.abs(after) - this.#output
    return plan === undefined ? STORED_FORM : after < 0 ? TEXT_FORM : JSON_FORM
  }

  #addressOf(plan: PlanNode): number {
    if (plan !== this.#lastPlan) {
      this.#lastAddress = this.#addresses.get(plan) ?? this.#load(plan)
      this.#lastPlan = plan
    }
    return this.#lastAddress
  }

  /**
   * Appends the mark that follows a row's value (formats/decode/loop/decoded-rows.ts): `byte`, the
   * length of `text` in one byte, and `text`, which has at most 255 ASCII characters. The output
   * always has spare room for a mark.
   */
  addMark(byte: number, text: string): void {
    const at = this.#output + this.length
    const view = this.#view
    view.setUint16(at, (byte << 8) | text.length)
    if (text !== this.#markText) this.#setMark(text)
    for (let i = 0; i < text.length; i += 4)
      view.setInt32(at + 2 + i, this.#mark.getInt32(i, true), true)
    this.length += 2 + text.length
  }

  #setMark(text: string): void {
    this.#markText = text
    for (let i = 0; i < text.length; i++) this.#mark.setUint8(i, text.charCodeAt(i))
  }

  /**
   * Returns the output and empties it. The result is a view that is valid until the next addition.
   */
  take(): Buffer {
    const output = this.#memory.subarray(this.#output, this.#output + this.length)
    this.length = 0
    return output
  }

  /**
   * Copies a plan into the module's memory, and returns its address, or 0 if it is too large. If
   * the memory is full, all other plans are dropped first.
   */
  #load(plan: PlanNode): number {
    const positions = new Map<readonly PlanNode[] | string, number>([[[plan], 0]])
    let size = 0
    // Iterating a Map also visits the entries that are added meanwhile, so this reaches all nested
    // lists and strings.
    for (const part of positions.keys()) {
      positions.set(part, size)
      size +=
        typeof part === 'string' ? (Buffer.byteLength(part) + 3) & ~3 : NODE_BYTES * part.length
      for (const { inner = '', name = '', unset = '' } of typeof part === 'string' ? [] : part)
        for (const each of [inner, name, unset]) if (!positions.has(each)) positions.set(each, 0)
    }
    if (size > PLAN_BYTES) {
      this.#addresses.set(plan, 0)
      return 0
    }
    if (this.#free + size > this.#output) {
      this.#addresses = new WeakMap()
      this.#free = this.#plans
    }
    const start = this.#free
    const addressOf = (part: readonly PlanNode[] | string = ''): number =>
      start + (positions.get(part) ?? 0)
    for (const part of positions.keys()) {
      let at = addressOf(part)
      if (typeof part === 'string') this.#memory.write(part, at)
      else
        for (const number of part.flatMap((node) => numbersOf(node, addressOf)))
          at = this.#memory.writeInt32LE(number | 0, at)
    }
    this.#free += size
    this.#addresses.set(plan, start)
    return start
  }
}

/** Returns the int32 fields of the struct `Node` of `packages/loops/decode.h`, in their order. */
function numbersOf(
  node: PlanNode,
  addressOf: (part?: readonly PlanNode[] | string) => number,
): number[] {
  const { kind, inner, name = '', unset = '', label = 'optional' } = node
  const { size = 0, scale = 0, number = 0, wire = 0, oneof = 0 } = node
  return [
    ...[PLAN_NODE_KINDS.indexOf(kind), addressOf(inner), inner?.length ?? 0],
    ...[addressOf(name), Buffer.byteLength(name), addressOf(unset), Buffer.byteLength(unset)],
    ...[size, scale, number, LABELS.indexOf(label), wire, oneof],
  ]
}
