import { expect, test } from 'vitest'
import { HostNames } from '../../../src/kafka/client/host-names.ts'

test('names that got no answer are looked up one at a time, and others beside them', async () => {
  let now = 0
  const open: { readonly host: string; readonly end: (error?: Error) => void }[] = []
  const lookUp = (host: string): Promise<void> =>
    new Promise((resolve, reject) =>
      open.push({ host, end: (error) => (error ? reject(error) : resolve()) }),
    )
  const names = new HostNames(lookUp, () => now)
  const check = async (...hosts: string[]): Promise<string[]> =>
    (await Promise.allSettled(hosts.map((host) => names.check(host, 600_000)))).map(
      ({ status }) => status,
    )
  const end = async (hosts: string[], error?: Error): Promise<void> => {
    await expect.poll(() => open.map(({ host }) => host)).toEqual(hosts)
    now += 10_000
    for (const each of open.splice(0)) each.end(error)
  }
  const first = check('a', 'a', 'b', '::1')
  await end(['a', 'b'], new Error('EAI_AGAIN'))
  expect(await first).toEqual(['rejected', 'rejected', 'rejected', 'fulfilled'])

  const second = check('c', 'a', 'b')
  await end(['c', 'a'], new Error('EAI_AGAIN'))
  await end(['b'])
  expect(await second).toEqual(['rejected', 'rejected', 'fulfilled'])

  const third = check('b', 'a')
  await end(['b', 'a'])
  await third
})

test('a wait for a name ends with its time, or its signal', async () => {
  const names = new HostNames(() => new Promise(() => undefined))
  await expect(names.check('a', 1)).rejects.toThrow('no name server')
  await expect(names.check('a', 600_000, AbortSignal.timeout(1))).rejects.toThrow('no name server')
})
