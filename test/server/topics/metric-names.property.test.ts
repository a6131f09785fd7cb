import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { MetricNames } from '../../../src/server/topics/metric-names.ts'

const name = fc.string({ unit: fc.constantFrom('a', '.', '_'), minLength: 1, maxLength: 3 })

it('finds a collision exactly if a scan of all names does', async () => {
  const steps = fc.array(fc.record({ add: fc.boolean(), name }), { maxLength: 40 })
  await fc.assert(
    fc.property(steps, name, (all, asked) => {
      const names = new MetricNames([])
      const model = new Set<string>()
      for (const step of all) {
        if (step.add) names.add(step.name)
        else names.delete(step.name)
        if (step.add) model.add(step.name)
        else model.delete(step.name)
      }
      const others = [...model].filter(
        (other) => other !== asked && other.replaceAll('.', '_') === asked.replaceAll('.', '_'),
      )
      const found = names.collision(asked)
      if (others.length === 0) expect(found).toBeUndefined()
      else expect(others).toContain(found)
    }),
  )
})
