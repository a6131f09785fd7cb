import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { ChurnedMap } from '../../../src/base/collections/churned-map.ts'

function churned<Table extends Map<string, number>>(map: Table): Table {
  for (let i = 0; i < 200; i++) map.set(`k${i}`, i).set('a', i).delete('a')
  return map
}

it('answers as a Map does', async () => {
  const call = fc.tuple(
    fc.constantFrom('get', 'has', 'set', 'delete'),
    fc.constantFrom('a', 'b', 'k0'),
    fc.nat(2),
  )
  await fc.assert(
    fc.property(fc.array(call, { minLength: 20 }), (calls) => {
      const run = (map: Map<string, number>): unknown[] => [
        ...calls.map(([name, key, value]) =>
          name === 'set' ? map.set(key, value).size : map[name](key),
        ),
        ...map,
      ]
      expect(run(churned(new ChurnedMap<string, number>()))).toEqual(
        run(churned(new Map<string, number>())),
      )
    }),
  )
})

it('searches once for a key that is absent, and keeps none after the current work', async () => {
  const map = churned(new ChurnedMap<string, number>())
  const searches = (): number => {
    const get = vi.spyOn(Map.prototype, 'get')
    for (const key of 'abababab')
      for (const name of ['get', 'has', 'delete'] as const) map[name](key)
    const { length } = get.mock.contexts.filter((each) => each === map)
    get.mockRestore()
    return length
  }
  expect(searches()).toBe(2)
  await Promise.resolve()
  expect(searches()).toBe(2)
})
