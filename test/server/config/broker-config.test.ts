import { expect, it } from 'vitest'
import { BrokerConfig } from '../../../src/server/config/broker-config.ts'

it('blanks around a value do not change it', () => {
  const name = 'transaction.partition.verification.enable'
  const config = new BrokerConfig()
  config.useDynamic(() => new Map([[name, ' true ']]))
  expect(config.boolean(name)).toBe(true)
})
