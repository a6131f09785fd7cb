// What the longest turns of the event loop did, from V8's sampling profiler. meter.js loads it for `npm run attack -- --profile`.
import { Session } from 'node:inspector'

const SHOWN_TURNS = 4
/** Calls that took less of a turn are left out. */
const SHOWN_SHARE = 0.08

export class Profile {
  #session = new Session()
  #turns = []

  constructor() {
    this.#session.connect()
    this.#session.post('Profiler.enable')
    this.#session.post('Profiler.start')
  }

  /** A turn has just ended. */
  add({ turnMs, delayMs, cpuMs }) {
    const endUs = Number(process.hrtime.bigint()) / 1000
    this.#turns.push({ turnMs, delayMs, cpuMs, startUs: endUs - delayMs * 1000, endUs })
  }

  /** A tree of calls for each of the longest turns since the last call. */
  take() {
    let profile
    this.#session.post('Profiler.stop', (_, result) => (profile = result.profile))
    this.#session.post('Profiler.start')
    const turns = this.#turns.splice(0).sort((a, b) => b.turnMs - a.turnMs)
    return turns.slice(0, SHOWN_TURNS).flatMap((turn) => linesOf(profile, turn))
  }
}

function linesOf(
  { nodes, samples, timeDeltas, startTime },
  { turnMs, delayMs, cpuMs, startUs, endUs },
) {
  const byId = new Map(nodes.map((node) => [node.id, node]))
  const parents = new Map(nodes.flatMap(({ id, children = [] }) => children.map((c) => [c, id])))
  const ms = new Map()
  let us = startTime
  for (const [i, sampled] of samples.entries()) {
    us += timeDeltas[i]
    if (us < startUs || us > endUs) continue
    const spentMs = Math.min(timeDeltas[i], us - startUs) / 1000
    for (let id = sampled; id !== undefined; id = parents.get(id)) {
      ms.set(id, (ms.get(id) ?? 0) + spentMs)
    }
  }
  const lines = [
    `a turn of ${turnMs.toFixed(0)} ms, CPU time ${cpuMs.toFixed(0)} ms, delay ${delayMs.toFixed(0)} ms`,
  ]
  const shownIn = ({ children = [] }) =>
    children.filter((id) => ms.get(id) > SHOWN_SHARE * delayMs).map((id) => byId.get(id))
  const show = (first, indent) => {
    const chain = [first]
    while (shownIn(chain.at(-1)).length === 1) chain.push(shownIn(chain.at(-1))[0])
    const names = chain.map(({ callFrame }) => callFrame.functionName).filter(Boolean)
    lines.push(`${indent}${ms.get(first.id).toFixed(0)} ms ${names.join(' > ')}`)
    for (const child of shownIn(chain.at(-1))) show(child, `${indent}  `)
  }
  for (const child of shownIn(nodes[0])) show(child, '  ')
  return lines
}
