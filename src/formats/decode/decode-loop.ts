import { findLoops, type Loops } from '../../base/platform/loops.ts'
import { type ByteWindow, findJsonLoop, type JsonLoop } from '../../base/text/json-loop.ts'
import { isNullAt, jsonTextOf } from './json-text.ts'
import { KINDS, LABELS, type PlanNode } from './plan.ts'
import { shortestFloat } from './shortest-float.ts'

interface Calls {
  readonly decodeMemory: () => number
  readonly decodeValue: (plan: number, start: number, size: number, output: number) => number
  readonly decodeCopy: (start: number, size: number, output: number) => number
}

/** These sizes are those of `packages/loops/decode.h`. */
const PLAN_BYTES = 4 * 1024 * 1024
const NODE_BYTES = 52

/** What a key or value has become. `packages/loops/print.c` knows these numbers too. */
export const STORED = 0
export const TEXT = 1
const JSON_FORM = 2
export const DECLINED = -1

let loop: DecodeLoop | undefined

/** Undefined where WebAssembly cannot run. */
export function findDecodeLoop(): DecodeLoop | undefined {
  const [loops, input] = [findLoops(), findJsonLoop()]
  return loops && input && (loop ??= new DecodeLoop(loops, input))
}

/** Decodes keys and values in WebAssembly. All passes share it, so each takes its output before it waits. */
export class DecodeLoop {
  /** The size of the output. A caller may lower it, to take back what was added. */
  length = 0
  readonly #calls: Calls
  readonly #input: JsonLoop
  readonly #memory: Buffer
  readonly #plans: number
  readonly #output: number
  /** The addresses of plans, and 0 for one that is too large. */
  #addresses = new WeakMap<PlanNode, number>()
  #free: number
  /** Most rows have the plan of the row before, and need no lookup. */
  #lastPlan: PlanNode | undefined
  #lastAddress = 0
  readonly #view: DataView
  /** Most rows repeat the text of the last mark, which is copied four bytes at a time. */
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

  /** Adds a range to the output, decoded by a plan or as it is. Returns its form, or DECLINED. */
  add(plan: PlanNode | undefined, window: ByteWindow, start: number, end: number): number {
    const from = this.#input.addressOf(window, start, end)
    const address = plan && this.#addressOf(plan)
    if (from === -1 || address === 0) return DECLINED
    const to = this.#output + this.length
    const after =
      address === undefined
        ? this.#calls.decodeCopy(from, end - start, to)
        : this.#calls.decodeValue(address, from, end - start, to)
    if (after === 0) return DECLINED
    // Only the decoders mark a record whose key or value is a decoded `null`.
    if (plan !== undefined && after > 0 && isNullAt(this.#memory, to, after)) return DECLINED
    this.length = Math.abs(after) - this.#output
    return plan === undefined ? STORED : after < 0 ? TEXT : JSON_FORM
  }

  #addressOf(plan: PlanNode): number {
    if (plan !== this.#lastPlan) {
      this.#lastAddress = this.#addresses.get(plan) ?? this.#load(plan)
      this.#lastPlan = plan
    }
    return this.#lastAddress
  }

  /** Adds a byte, and up to 255 characters of ASCII after their count. The output has slack for them. */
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

  /** Empties the output. The result is valid until something is added. */
  take(): Buffer {
    const output = this.#memory.subarray(this.#output, this.#output + this.length)
    this.length = 0
    return output
  }

  /** Copies a plan into the module's memory. If that is full, all other plans are dropped. */
  #load(plan: PlanNode): number {
    const positions = new Map<readonly PlanNode[] | string, number>([[[plan], 0]])
    let size = 0
    // The loop also gets to the lists and texts that it adds.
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

/** The fields of a `Node` in C. */
function numbersOf(
  node: PlanNode,
  addressOf: (part?: readonly PlanNode[] | string) => number,
): number[] {
  const { kind, inner, name = '', unset = '', label = 'optional' } = node
  const { size = 0, scale = 0, number = 0, wire = 0, oneof = 0 } = node
  return [
    ...[KINDS.indexOf(kind), addressOf(inner), inner?.length ?? 0],
    ...[addressOf(name), Buffer.byteLength(name), addressOf(unset), Buffer.byteLength(unset)],
    ...[size, scale, number, LABELS.indexOf(label), wire, oneof],
  ]
}
