import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'
import { formatted } from './formatted.ts'

/**
 * Writes `schemas/COMMAND.json`, the JSON schema of what each command prints with `--json`, from the type that its `run` returns,
 * and `schemas/error.json` for a command that failed.
 *
 *   node scripts/schemas.ts [--check]     --check: writes nothing, and fails if one is not what the types say
 *
 * No library does it here: those that turn types into schemas have no integer for a bigint.
 */

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const COMMANDS = join(ROOT, 'src/commands')
const SCHEMAS = join(ROOT, 'schemas')

/**
 * Flags with which a command has another type of result. That gets `schemas/COMMAND--FLAG.json`, so that the schema which a
 * release has promised for the command stays as narrow as it was.
 */
const MODES: Readonly<Record<string, Readonly<Record<string, RegExp>>>> = {
  copy: { '--dry-run': /^CopyDryRun$/ },
  diff: { '--cluster': /^ClusterResult$/, '--bootstrap-server': /^MirrorResult$/ },
  erase: { '--topic': /\[\]$/ },
  groups: { '--reset-offsets': /^OffsetReset$/ },
  info: { '--bootstrap-server': /^ClusterInfo$/ },
  metadata: { '--bootstrap-server': /^MetadataSummary<null>$/ },
  recover: { '--only-voter': /^QuorumRevival$/ },
  restore: { '--bootstrap-server': /^ClusterRestore$/ },
  retain: { '--topic': /^RetentionList$|\[\]$/ },
  stats: { '--by': /^readonly TopicStats\[\]$/ },
  topics: {
    '--bootstrap-server': /^readonly ListedTopic\[\]$/,
    '--by': /^readonly BrokerSummary\[\]$/,
  },
  transactions: { '--bootstrap-server': /^ClusterTransactions$/ },
  verify: { '--bootstrap-server': /^ClusterVerdict$/ },
}

type Schema = Readonly<Record<string, unknown>>

class SchemaWriter {
  readonly #checker: ts.TypeChecker

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker
  }

  of(type: ts.Type): Schema {
    const checker = this.#checker
    if (type.isUnion()) return this.anyOf(type.types)
    if (type.isStringLiteral() || type.isNumberLiteral()) return { const: type.value }
    const { flags } = type
    if (flags & ts.TypeFlags.StringLike) return { type: 'string' }
    if (flags & ts.TypeFlags.NumberLike) return { type: 'number' }
    if (flags & ts.TypeFlags.BigIntLike) return { type: 'integer' }
    if (flags & ts.TypeFlags.BooleanLiteral) return { const: checker.typeToString(type) === 'true' }
    if (flags & ts.TypeFlags.Null) return { type: 'null' }
    if (flags & (ts.TypeFlags.Any | ts.TypeFlags.Unknown)) return {}
    if (checker.isTupleType(type) || checker.isArrayType(type)) {
      const items = checker.getTypeArguments(type as ts.TypeReference).map((item) => this.of(item))
      const [only, ...others] = items
      return { type: 'array', items: others.length === 0 ? (only ?? {}) : { anyOf: items } }
    }
    return this.#object(type)
  }

  anyOf(all: readonly ts.Type[]): Schema {
    const isBoolean = (each: ts.Type): boolean => (each.flags & ts.TypeFlags.BooleanLiteral) !== 0
    const types = all.filter((each) => !(each.flags & ts.TypeFlags.Undefined))
    const hasBoth = types.filter(isBoolean).length === 2
    const schemas = types
      .filter((each) => !(hasBoth && isBoolean(each)))
      .map((each) => this.of(each))
    if (hasBoth) schemas.push({ type: 'boolean' })
    const [only] = schemas
    if (schemas.length === 1 && only !== undefined) return only
    if (schemas.every((schema) => 'const' in schema)) {
      return { enum: schemas.map((schema) => schema['const']) }
    }
    return { anyOf: schemas }
  }

  #object(type: ts.Type): Schema {
    const checker = this.#checker
    const index = checker.getIndexInfoOfType(type, ts.IndexKind.String)
    const properties = checker.getPropertiesOfType(type).map((symbol) => {
      const own = checker.getTypeOfSymbol(symbol)
      const text = ts.displayPartsToString(symbol.getDocumentationComment(checker))
      const isOptional =
        (symbol.flags & ts.SymbolFlags.Optional) !== 0 ||
        (own.isUnion() && own.types.some((each) => each.flags & ts.TypeFlags.Undefined))
      const schema = { ...(text !== '' && { description: text }), ...this.of(own) }
      return { name: symbol.name, schema, isOptional }
    })
    return {
      type: 'object',
      ...(properties.length > 0 && {
        properties: Object.fromEntries(properties.map(({ name, schema }) => [name, schema])),
      }),
      required: properties.filter(({ isOptional }) => !isOptional).map(({ name }) => name),
      additionalProperties: index === undefined ? false : this.of(index.type),
    }
  }
}

/** The type that a command's `run` resolves to; undefined for a command without `--json`. */
function resultOf(checker: ts.TypeChecker, source: ts.SourceFile): ts.Type | undefined {
  const module = checker.getSymbolAtLocation(source)
  const command = module?.exports?.get(ts.InternalSymbolName.Default)
  if (command === undefined) return undefined
  const statics = checker.getTypeOfSymbol(command)
  const flag = statics.getProperty('enableJsonFlag')
  const inOclif = flag?.declarations?.every((each) =>
    each.getSourceFile().fileName.includes('/node_modules/'),
  )
  if (flag === undefined || inOclif !== false) return undefined
  const run = checker.getDeclaredTypeOfSymbol(command).getProperty('run')
  const [signature] = run === undefined ? [] : checker.getTypeOfSymbol(run).getCallSignatures()
  return signature && checker.getAwaitedType(signature.getReturnType())
}

/** The type that a file exports. */
function exportedType(checker: ts.TypeChecker, source: ts.SourceFile, name: string): ts.Type {
  const symbol = checker
    .getSymbolAtLocation(source)
    ?.exports?.get(ts.escapeLeadingUnderscores(name))
  if (symbol === undefined) throw new Error(`${source.fileName} has no ${name}`)
  return checker.getDeclaredTypeOfSymbol(symbol)
}

const files = readdirSync(COMMANDS, { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts'))
  .sort()
const config = ts.readConfigFile(join(ROOT, 'tsconfig.json'), (path) => ts.sys.readFile(path))
const { options } = ts.parseJsonConfigFileContent(config.config, ts.sys, ROOT)
const program = ts.createProgram(
  files.map((name) => join(COMMANDS, name)),
  options,
)
const checker = program.getTypeChecker()
const stale: string[] = []
mkdirSync(SCHEMAS, { recursive: true })

async function write(id: string, title: string, content: Schema): Promise<void> {
  const schema = { $schema: 'http://json-schema.org/draft-07/schema#', title, ...content }
  const text = await formatted('schema.json', JSON.stringify(schema))
  const path = join(SCHEMAS, `${id}.json`)
  if (existsSync(path) && readFileSync(path, 'utf8') === text) return
  stale.push(id)
  if (!process.argv.includes('--check')) writeFileSync(path, text)
}

for (const name of files) {
  const source = program.getSourceFile(join(COMMANDS, name))
  const type = source && resultOf(checker, source)
  if (type === undefined) continue
  const id = name.replace(/(\/index)?\.ts$/, '').replaceAll(sep, '-')
  const title = `kafkats ${id.replace('-', ' ').replace(/^(dump index|partition of)$/, id)} --json`
  const writer = new SchemaWriter(checker)
  const modes = MODES[id]
  if (modes === undefined) {
    await write(id, title, writer.of(type))
    continue
  }
  const parts = type.isUnion() ? type.types : [type]
  let rest = parts
  for (const [flag, pattern] of Object.entries(modes)) {
    const ofMode = parts.filter((part) => pattern.test(checker.typeToString(part)))
    await write(id + flag, title.replace('--json', `${flag} --json`), writer.anyOf(ofMode))
    rest = rest.filter((part) => !ofMode.includes(part))
  }
  await write(id, title, writer.anyOf(rest))
}
const errors = program.getSourceFile(join(ROOT, 'src/sources/error-json.ts'))
if (errors === undefined)
  throw new Error('src/sources/error-json.ts is not imported by any command')
await write('error', 'kafkats COMMAND --json, if the command failed', {
  type: 'object',
  properties: { error: new SchemaWriter(checker).of(exportedType(checker, errors, 'ErrorJson')) },
  required: ['error'],
  additionalProperties: false,
})
if (stale.length > 0) console.log(`${stale.length} schemas differ: ${stale.join(', ')}`)
if (stale.length > 0 && process.argv.includes('--check')) process.exitCode = 1
