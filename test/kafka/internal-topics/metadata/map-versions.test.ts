import { expect, it } from 'vitest'
import { MapVersions } from '../../../../src/kafka/internal-topics/metadata/map-versions.ts'

const SIZE = 1200

it('each version keeps its values, and shares a table until many have changed', () => {
  const [versions, revision] = [new MapVersions<object>(), {}]
  const model = new Map<string, object>()
  const made = [SIZE, 5, 0, 2, 1100, 1, 1].map((changes, round) => {
    for (let i = 0; i < changes; i++) model.set(`t${i}`, { round, i })
    const version = versions.next(revision, SIZE)
    for (const [key, value] of model) version.set(key, value)
    return { version, expected: new Map(model) }
  })
  expect(made.flatMap(({ version }, i) => (version instanceof Map ? [i] : []))).toEqual([0, 5])
  const seenIn = (map: ReadonlyMap<string, object>): string => {
    const each: unknown[] = ['t0', 't3', 't1199', 'x'].map((key) => [map.has(key), map.get(key)])
    map.forEach((value, key) => each.push(key, value))
    return JSON.stringify([map.size, ...map, ...map.keys(), ...map.values(), each])
  }
  for (const { version, expected } of made) expect(seenIn(version)).toBe(seenIn(expected))
})

it('shares nothing with a version that has other keys, or was not completed', () => {
  const [versions, revision] = [new MapVersions<object>(), {}]
  versions.next(revision, SIZE).set('t0', {})
  const second = versions.next(revision, SIZE)
  expect(second.size).toBe(0)
  for (let i = 0; i < SIZE; i++) second.set(`t${i}`, {})
  expect(versions.next({}, SIZE).size).toBe(0)
})
