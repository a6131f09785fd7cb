import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { gunzipSync } from 'node:zlib'
import { afterAll, expect, it, onTestFinished, vi } from 'vitest'
import { PatternQueue } from '../../../src/server/groups/consumer/pattern-queue.ts'
import {
  TOO_MANY_MATCHES,
  TopicPatterns,
} from '../../../src/server/groups/consumer/topic-patterns.ts'
import { FIXTURES } from '../../support/fixtures.ts'

/** What Kafka's library, com.google.re2j, makes of regular expressions. */
const { names, patterns } = JSON.parse(
  gunzipSync(readFileSync(join(FIXTURES, 'coordinators', 're2.json.gz'))).toString(),
) as {
  readonly names: readonly string[]
  readonly patterns: readonly {
    readonly regex: string
    readonly matches?: readonly string[]
    readonly error?: string
  }[]
}

/** Where the libraries differ: these are refused. Kafka's describes a stray parenthesis as an internal error. */
const REFUSED: Readonly<Record<string, string>> = {
  '\\é': 'invalid escape sequence',
  '(x{100}){100}': 'invalid repeat count',
  '((a{100}){100}){100}': 'it is too large',
  ')': 'unexpected )',
  'a)': 'unexpected )',
}

const matcher = new TopicPatterns()
afterAll(() => matcher.close())

it('expressions match the topics that they match in Kafka', async () => {
  const answers = await matcher.match(
    patterns.map(({ regex }) => regex),
    names,
  )
  const seen = patterns.map(({ regex }, i) => {
    const answer = answers[i]
    return answer !== undefined && 'topics' in answer
      ? { regex, matches: answer.topics }
      : { regex, error: answer?.fault }
  })
  const expected = patterns.map((recorded) => {
    const error = REFUSED[recorded.regex]
    return error === undefined ? recorded : { regex: recorded.regex, error }
  })
  expect(seen).toEqual(expected)
})

it('expressions after the first match no more than they may together', async () => {
  const all = { topics: ['a', 'b'] }
  const none = { fault: TOO_MANY_MATCHES }
  const match = (topics: number, chars: number): Promise<unknown> =>
    matcher.match(['.', '[ab]', 'a|b'], ['a', 'b'], { topics, chars })
  expect(await match(6, 6)).toEqual([all, all, all])
  expect(await match(5, 6)).toEqual([all, all, none])
  expect(await match(6, 1)).toEqual([all, none, none])
})

it('an expression is not called invalid because many others wait', async () => {
  const busy = new TopicPatterns()
  const waiting = Array.from({ length: 20 }, () => busy.match(['orders-.*'], ['orders-1']))
  await expect(busy.match(['orders-.*'], ['orders-1'])).rejects.toMatchObject({
    code: 'COORDINATOR_LOAD_IN_PROGRESS',
  })
  expect((await Promise.all(waiting)).flat()).toEqual(waiting.map(() => ({ topics: ['orders-1'] })))
  expect(await busy.match(['orders-.*'], [])).toEqual([{ topics: [] }])
  busy.close()
})

it('costly expressions that take all places leave plain ones theirs', async () => {
  const busy = new TopicPatterns()
  const waiting = Array.from({ length: 20 }, () => busy.check('a{2}'))
  for (const costly of ['\\pL+', '(?i)[B-\u{1e942}]'])
    await expect(busy.check(costly)).rejects.toMatchObject({ code: 'COORDINATOR_LOAD_IN_PROGRESS' })
  const plain = Array.from({ length: 25 }, () => busy.check('orders-.*'))
  expect(new Set(await Promise.all([...plain, ...waiting]))).toEqual(new Set([undefined]))
  busy.close()
})

it('an expression that takes too long is refused, and others go on', async () => {
  // No thread answers in no time, on any machine.
  const hasty = new TopicPatterns(0)
  expect(await hasty.check('orders-.*')).toBe('it takes too long')
  hasty.close()
  expect(await matcher.check('x'.repeat(40_000))).toBe('it is too long')
  expect(await matcher.check('orders-.*')).toBeUndefined()
  expect(await matcher.check('orders-(')).toBe('missing closing )')
})

it('an expression that takes long does not hold up others', async () => {
  const busy = new TopicPatterns()
  const topics = Array.from({ length: 1000 }, () => 'x'.repeat(249))
  const slow = busy.match([`(${'x{0,900}|'.repeat(100)}y)*`], topics)
  const quick = busy.check('orders-.*').then(() => 'quick')
  expect(await Promise.race([quick, slow])).toBe('quick')
  busy.close()
  await slow
})

it.each([
  { topics: 9, chars: 1 },
  { topics: 1, chars: 9 },
])('an expression that matches more than %o leaves the others their topics', async (alone) => {
  const answers = await matcher.match(['.', 'b'], ['a', 'b'], {
    topics: 9,
    chars: 9,
    perPattern: alone,
  })
  expect(answers).toEqual([{ fault: TOO_MANY_MATCHES }, { topics: ['b'] }])
})

it('many names reach the thread in pieces, and count for one question only', async () => {
  const post = vi.spyOn(Worker.prototype, 'postMessage')
  onTestFinished(() => post.mockRestore())
  const topics = Array.from({ length: 6001 }, (_, i) => `${i}`)
  const answers = await Promise.all([
    matcher.match(['1999|[26]000'], topics),
    matcher.match(['.'], ['a']),
  ])
  expect(answers.flat()).toEqual([{ topics: ['1999', '2000', '6000'] }, { topics: ['a'] }])
  const sizes = post.mock.calls.map(([message]) => JSON.stringify(message).length)
  expect(Math.max(...sizes)).toBeLessThan(15_000)
})

it('checks of plain expressions leave room for a search', async () => {
  const checks = Array.from({ length: 25 }, () => matcher.check('orders-('))
  expect(await matcher.match(['ord.*'], ['orders'])).toEqual([{ topics: ['orders'] }])
  await Promise.all(checks)
})

it('a short expression takes the place of the longest, and every second turn', async () => {
  const ended: string[] = []
  const queue = new PatternQueue(20)
  const search = (pattern: string): Promise<unknown> =>
    queue
      .run({ chars: pattern.length, isCounted: true }, () => Promise.resolve())
      .then(
        () => ended.push(pattern),
        () => ended.push(`not ${pattern}`),
      )
  const long = Array.from({ length: 18 }, () => 'long')
  await Promise.all(['the-running', 'longest', ...long, 'a', 'b'].map(search))
  expect(ended.slice(0, 6)).toEqual(['not longest', 'not long', 'the-running', 'a', 'long', 'b'])
})

it.each([
  ['counts', 'a{1000}'.repeat(1000)],
  ['a counted group', `(${'a'.repeat(1000)}){1,1000}`],
  ['counts inside each other', `((${'a'.repeat(1000)}){30}){30,}`],
  ['a count after an empty quotation', `(${'a'.repeat(1000)})\\Q\\E{1000}`],
  ['classes of Unicode', '\\pL|'.repeat(3419)],
])(
  'an expression that is too large by %s is refused, and the next one matches',
  async (_, large) => {
    const usual = `${'[0-9a-f]{8}-\\pL{1,249}|'.repeat(50)}(a){2}`
    const answers = await matcher.match([large, usual], ['a', 'aa'])
    expect(answers).toEqual([{ fault: 'it is too large' }, { topics: ['aa'] }])
  },
)

it('a thread that ends before it is ready makes no expression invalid', async () => {
  const fresh = new TopicPatterns()
  onTestFinished(() => fresh.close())
  process.once('worker', (worker) => void worker.terminate())
  await expect(fresh.check('a.*')).rejects.toMatchObject({ code: 'COORDINATOR_LOAD_IN_PROGRESS' })
  expect(await fresh.check('a.*')).toBeUndefined()
})
