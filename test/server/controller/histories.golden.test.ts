import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { playHistories, RECORDED_HISTORIES } from '../../support/kafka/controller-histories.ts'
import { embeddedController } from '../../support/kafka/embedded-controller.ts'

test("decides each step of ten histories as Kafka's controller did", async () => {
  const { address } = await embeddedController()
  expect(await playHistories(address)).toEqual(JSON.parse(readFileSync(RECORDED_HISTORIES, 'utf8')))
})
