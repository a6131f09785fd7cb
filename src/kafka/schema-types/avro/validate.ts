import { InvalidInputError } from '../../../base/errors.ts'
import { type Json, JsonNumber, printJson } from '../json-tree.ts'
import { checkNestingLevel, StepBudget } from '../limits.ts'
import { type AvroType, type NamedType, typeName } from './parse.ts'

const NAME = /^[A-Za-z_]\w*$/

/**
 * Checks the names, defaults and sort orders of an Avro schema that is to be registered. The parser
 * leaves these checks out, because registries hold older schemas that fail them. Throws
 * InvalidInputError.
 */
export function validateAvro(defined: Iterable<NamedType>): void {
  const budget = new StepBudget()
  const checkDefault = (name: string, type: AvroType, value: Json | undefined): void => {
    if (value === undefined || fits(type, value, budget, 0)) return
    throw new InvalidInputError(
      `the default of ${name} does not fit its type ${typeName(type)}: ${printJson(value)}`,
    )
  }
  for (const type of defined) {
    const inner =
      type.kind === 'record' ? type.fields.keys() : type.kind === 'enum' ? type.symbols : []
    const wrong = [...type.name.split('.'), ...inner].find((name) => !NAME.test(name))
    if (wrong !== undefined) {
      throw new InvalidInputError(
        `"${wrong}" in ${type.name} is not a name, which has only A-Z, a-z, _ and, after the first character, 0-9`,
      )
    }
    if (type.kind === 'enum') checkDefault(type.name, type, type.json.get('default') ?? undefined)
    if (type.kind !== 'record') continue
    for (const [name, field] of type.fields) {
      checkDefault(`${type.name}.${name}`, field.type, field.json.get('default'))
      if (
        !/^"(ascending|descending|ignore)"$/i.test(printJson(field.json.get('order') ?? 'ignore'))
      )
        throw new InvalidInputError(
          `the order of ${type.name}.${name} is not ascending, descending or ignore`,
        )
    }
  }
}

/**
 * Whether a default value fits a type. As in Avro 1.12 and later, it may fit any branch of a union.
 */
function fits(type: AvroType, value: Json | undefined, budget: StepBudget, level: number): boolean {
  budget.spend()
  checkNestingLevel(level)
  const inside = (inner: AvroType, each: Json | undefined): boolean =>
    fits(inner, each, budget, level + 1)
  switch (type.kind) {
    case 'null':
      return value === null
    case 'boolean':
      return typeof value === 'boolean'
    case 'int':
    case 'long': {
      if (!(value instanceof JsonNumber) || !/^-?\d{1,19}$/.test(value.text)) return false
      return BigInt.asIntN(type.kind === 'int' ? 32 : 64, BigInt(value.text)) === BigInt(value.text)
    }
    case 'float':
    case 'double':
      // Java also accepts a string, because JSON has no NaN.
      if (typeof value !== 'string') return value instanceof JsonNumber
      return value === 'NaN' || Number(value) === parseFloat(value)
    case 'bytes':
    case 'fixed':
    case 'string':
      return typeof value === 'string'
    case 'enum':
      return typeof value === 'string' && type.symbols.has(value)
    case 'array':
      return Array.isArray(value) && value.every((each) => inside(type.item, each))
    case 'map':
      return value instanceof Map && [...value.values()].every((each) => inside(type.item, each))
    case 'union':
      return type.branches.some((branch) => inside(branch, value))
    case 'record':
      if (!(value instanceof Map)) return false
      for (const [name, field] of type.fields)
        if (!inside(field.type, value.has(name) ? value.get(name) : field.json.get('default')))
          return false
      return true
  }
}
