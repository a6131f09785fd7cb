import { expect, it } from 'vitest'
import { metadataLevel } from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { kafkaBrokerFault } from '../../../src/server/topics/config-checks.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'

it('checks each setting of a broker in a step of its own', () => {
  const names = Array.from({ length: 50 }, (_, i) => `listener.name.a${i}.max.connections`)
  const values = new Map(names.map((name) => [name, '1'])).set('max.connections', 'abc')
  const steps = kafkaBrokerFault('2', values, metadataLevel(new Map()))
  expect(names.some(() => steps.next().done === true)).toBe(false)
  expect(runToCompletion(steps)).toContain('abc')
})
