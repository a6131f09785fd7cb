/** Gives a known secret to each flag that can hold one, and looks for it wherever a command that fails could leave it. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../src/commands/append.ts'
import Dump from '../../src/commands/dump.ts'
import Read from '../../src/commands/read.ts'
import { commandClasses } from '../support/command-classes.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { needLinux } from '../support/linux.ts'
import { useDummyAws } from '../support/remote/dummy-aws.ts'
import { runBin } from '../support/run-bin.ts'
import { runCommand, shellWords } from '../support/run-command.ts'
import { listenForTest } from '../support/server/listening.ts'

const SECRET = 'hunter2'
/** It has what a URL, a path, a list, a shell and a line break treat specially. */
const PASSWORD = `${SECRET}//${SECRET}#${SECRET},${SECRET}' @${SECRET}`
const AVRO = 'read t-0 --value-decoder avro'
const SERVE = 'serve data --listen 127.0.0.1:0'

/** HOST is a server that refuses every request, LOGIN a user with the password, and FILE has the password in a wrong form. */
const LINES = [
  `${AVRO} --schema-registry http://LOGIN@HOST`,
  `${AVRO} --schema-registry http://LOGIN@HOST,http://LOGIN@HOST --json`,
  `${AVRO} --schema-registry-url=http://LOGIN@HOST`,
  `${AVRO} --schema-registry http://HOST --command-config FILE`,
  `raed t-0 --schema-registry http://LOGIN@HOST --json`,
  `read t-0 --value-decoder protobuf --value-schema http://LOGIN@HOST`,
  `read http://LOGIN@HOST`,
  'read s3://b/t-0 --s3-endpoint http://LOGIN@HOST',
  'topics --bootstrap-server SASL_SSL://LOGIN@HOST',
  'topics -b LOGIN@HOST --json',
  'metadata --bootstrap-controller LOGIN@HOST',
  'topics -b HOST -X sasl.password=PASSWORD',
  'topics -b HOST --sasl-password PASSWORD',
  'topics -b HOST --sasl-user ada --sasl-password-file FILE --retry-timeout 0',
  'topics -b HOST --command-config FILE',
  'copy --from-bootstrap-server LOGIN@HOST --from-topic t -b HOST --topic t',
  'copy --from-bootstrap-server HOST --from-command-config FILE --from-topic t -b HOST --topic t',
  'redact missing-0 --output out --secret PASSWORD',
  'redact t-0 --output out --secret=PASSWORD --unknown',
  `${SERVE} --broker-config ssl.key.password=PASSWORD`,
  `${SERVE} --config sasl.jaas.config=PASSWORD`,
  `${SERVE} --config-file FILE`,
  `${SERVE} --sasl-users FILE`,
  `${SERVE} --tls-cert FILE --tls-key FILE`,
]

/** A framed Avro string, whose schema a registry has. */
async function writeLog(dir: string): Promise<void> {
  await runCommand(Append, [join(dir, 't-0')], { stdin: Buffer.from([0, 0, 0, 0, 1, 2, 97]) })
}

it.each(LINES)('%s', async (line) => {
  needLinux()
  const port = await listenForTest(createServer((_, response) => response.writeHead(401).end()))
  useDummyAws(`http://127.0.0.1:${port}`)
  const [cwd, outside] = [temporaryDir(), temporaryDir()]
  await writeLog(cwd)
  const [file, hook] = [join(outside, 'file'), join(outside, 'hook.cjs')]
  const content = `basic.auth.user.info=${SECRET}\nsecurity.protocol=${SECRET}\n${SECRET}\n`
  writeFileSync(file, content, { mode: 0o600 })
  writeFileSync(
    hook,
    `const fs = require('fs'); process.on('exit', () => fs.writeFileSync('title', fs.readFileSync('/proc/self/cmdline')))`,
  )
  const values: Record<string, string> = {
    HOST: `127.0.0.1:${port}`,
    LOGIN: `ada:${PASSWORD}`,
    PASSWORD,
    FILE: file,
  }
  const argv = shellWords(line).map((word) =>
    word.replace(/HOST|LOGIN|PASSWORD|FILE/g, (name) => values[name] ?? ''),
  )
  const env = { DEBUG: '*', NODE_OPTIONS: `--require ${JSON.stringify(hook)}`, TMPDIR: cwd }
  const { exitStatus, output } = await runBin(argv, { cwd, env, columns: 80 })
  expect(exitStatus, output).not.toBe(0)
  expect(output.split('\n').filter((each) => each.includes(SECRET))).toEqual([])
  expect(readFileSync(join(cwd, 'title'), 'utf8')).toContain(argv[0])
  for (const entry of readdirSync(cwd, { recursive: true, withFileTypes: true })) {
    if (entry.isFile())
      expect(readFileSync(join(entry.parentPath, entry.name), 'latin1')).not.toContain(SECRET)
  }
})

it('has a line for each flag that takes a URL, a secret or the configs of a connection', async () => {
  const lines = `${LINES.join(' ')} `
  const flags = [...(await commandClasses()).values()].flatMap((command) =>
    Object.entries({ ...command.baseFlags, ...command.flags }),
  )
  const holding = flags.filter(
    ([name, flag]) =>
      flag.type === 'option' &&
      (flag.helpValue === 'URL' ||
        /secret|password|token|users|bootstrap|tls-key|-config|config-/.test(name)),
  )
  expect(holding.map(([name]) => name).filter((name) => !lines.includes(`--${name} `))).toEqual([])
})

it('a record keeps the password that it was given', async () => {
  const [cwd, value] = [temporaryDir(), 'postgres://ada:secret@db']
  await runBin(['append', 't-0', '--value', value], { cwd })
  const { stdout } = await runBin(['read', 't-0', '--value-regex', value, '--template', '%s'], {
    cwd,
  })
  expect(stdout).toBe(value)
})

it.each(['basic.auth.user.info', 'schema.registry.basic.auth.user.info'])(
  'the login to a registry may be %s in --command-config',
  async (name) => {
    const registry = createServer(({ headers }, response) => {
      response.statusCode = headers.authorization === `Basic ${btoa('ada:a:b')}` ? 200 : 401
      response.end(JSON.stringify({ schema: '"string"', id: 1, version: 1, subject: 's' }))
    })
    const dir = temporaryDir()
    await writeLog(dir)
    const [log, file] = [join(dir, 't-0'), join(temporaryDir(), 'client.properties')]
    writeFileSync(file, `${name}=ada:a:b\n`)
    const flags = [
      '--schema-registry',
      `http://127.0.0.1:${await listenForTest(registry)}`,
      '--command-config',
      file,
    ]
    for (const run of [
      await runCommand(Append, [log, '--value', '"b"', '--value-subject', 's', ...flags]),
      await runCommand(Read, [log, '--value-decoder', 'avro', ...flags]),
      await runCommand(Dump, [log, '--value-decoder', 'avro', ...flags]),
    ])
      expect(run.exitStatus, run.output).toBe(0)
  },
)
