import { InvalidInputError } from '../../../base/errors.ts'
import { checkNestingLevel, StepBudget } from '../limits.ts'
import {
  type Element,
  entryName,
  type Enum,
  type ProtoField,
  MAX_ENUM_NUMBER,
  MAX_FIELD_NUMBER,
  type ProtoMessage,
  type Method,
  type Option,
  type OptionValue,
  type ProtoFile,
  type Range,
  type Reservations,
  type Scope,
} from './model.ts'
import { stringLiteralOf, Tokens } from './tokens.ts'

const LITERAL = /^(?:[a-z_]\w*|0x[\da-f]+|(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?f?)$/i

/**
 * Parses a `.proto` text in the grammar of proto2, proto3 or editions. Type names and field numbers
 * are checked later, by kafka/schema-types/protobuf/link.ts. Throws InvalidInputError.
 */
export function parseProto(text: string): ProtoFile {
  return new ProtoParser(text).file()
}

class ProtoParser extends Tokens {
  readonly #budget = new StepBudget()
  #level = 0

  file(): ProtoFile {
    const file: ProtoFile = {
      name: '',
      options: [],
      messages: [],
      enums: [],
      extends: [],
      syntax: this.#syntax(),
      imports: [],
      services: [],
    }
    let name = ''
    while (this.current !== '') {
      if (this.#common(file) || this.#definition(file)) continue
      if (this.take('service')) {
        const service = { name: this.name(), options: [], methods: new Array<Method>() }
        this.#block(service, () => service.methods.push(this.#method()))
        file.services.push(service)
        continue
      }
      if (this.take('import'))
        file.imports.push({ modifier: this.take('public', 'weak'), path: String(this.string()) })
      else if (name === '' && this.take('package') && this.current !== '.') name = this.dottedName()
      else throw this.unexpected('a message, an enum or another declaration')
      this.expect(';')
    }
    return { ...file, name }
  }

  #syntax(): string {
    const keyword = this.take('syntax', 'edition')
    if (keyword === undefined) return 'proto2'
    const syntax = String(this.expect('=').string())
    this.expect(';')
    if (/^(syntax proto[23]|edition 202[34])$/.test(`${keyword} ${syntax}`)) return syntax
    throw new InvalidInputError(`the ${keyword} ${syntax} is unknown`)
  }

  /**
   * Parses an option or an empty statement, which every block may have. Returns false if there is
   * neither.
   */
  #common({ options }: Pick<Element, 'options'>): boolean {
    if (!this.take('option')) return this.take(';') !== undefined
    options.push(this.#option())
    this.expect(';')
    return true
  }

  #block(element: Pick<Element, 'options'>, statement: () => unknown): void {
    checkNestingLevel(++this.#level)
    for (this.expect('{'); !this.take('}');) if (!this.#common(element)) statement()
    this.#level--
  }

  #definition(scope: Scope): boolean {
    if (this.take('message')) scope.messages.push(this.#message(this.name()))
    else if (this.take('enum')) scope.enums.push(this.#enum())
    else if (this.take('extend')) {
      const extend = { type: { name: this.dottedName() }, fields: new Array<ProtoField>() }
      this.#block({ options: [] }, () => extend.fields.push(this.#field(scope)))
      scope.extends.push(extend)
    } else return false
    return true
  }

  #message(name: string): ProtoMessage {
    const message = newMessage(name)
    this.#block(message, () => {
      if (this.take('reserved')) this.#reserved(message, 1, MAX_FIELD_NUMBER)
      else if (this.take('extensions')) {
        const ranges = this.#list(() => this.#range(1, MAX_FIELD_NUMBER))
        const options = this.#inlineOptions()
        // The options count against the work budget, because they are repeated for each range.
        this.#budget.spend(ranges.length * JSON.stringify(options).length)
        for (const range of ranges) message.extensionRanges.push({ range, options })
        this.expect(';')
      } else if (this.take('oneof')) {
        const oneof = { name: this.name(), options: [] }
        this.#block(oneof, () => message.fields.push(this.#field(message, oneof)))
        message.oneofs.push(oneof)
      } else if (!this.#definition(message)) message.fields.push(this.#field(message))
    })
    return message
  }

  #field(scope: Scope, oneof?: Element): ProtoField {
    const label = oneof === undefined ? this.take('optional', 'required', 'repeated') : undefined
    const type = this.dottedName()
    const isMap = type === 'map' && !label && !oneof && this.take('<') !== undefined
    const pair = isMap ? [this.name(), this.expect(',').dottedName()] : []
    const name = (isMap ? this.expect('>') : this).name()
    const number = this.expect('=').integer(1, MAX_FIELD_NUMBER)
    const field = {
      name,
      label,
      type: { name: type },
      number,
      oneof,
      options: this.#inlineOptions(),
    }
    if (type === 'group' && this.current === '{') {
      const message = this.#message(name)
      scope.messages.push(message)
      return {
        ...field,
        name: name.toLowerCase(),
        type: { name },
        declares: { kind: 'group', message },
      }
    }
    this.expect(';')
    if (!isMap) return field
    // As in protoc, a map becomes a repeated field of an implicit entry message.
    const message: ProtoMessage = {
      ...newMessage(entryName(name)),
      options: [{ name: 'map_entry', value: 'true' }],
      fields: pair.map((each, i) => ({
        name: i === 0 ? 'key' : 'value',
        number: i + 1,
        label,
        type: { name: each },
        options: [],
      })),
    }
    scope.messages.push(message)
    return {
      ...field,
      label: 'repeated',
      type: { name: message.name },
      declares: { kind: 'map', message },
    }
  }

  #enum(): Enum {
    const result: Enum = {
      name: this.name(),
      options: [],
      values: [],
      reserved: [],
      reservedNames: [],
    }
    const bounds = [-MAX_ENUM_NUMBER - 1, MAX_ENUM_NUMBER] as const
    this.#block(result, () => {
      if (this.take('reserved')) return this.#reserved(result, ...bounds)
      result.values.push({
        name: this.name(),
        number: this.expect('=').integer(...bounds),
        options: this.#inlineOptions(),
      })
      this.expect(';')
    })
    return result
  }

  #method(): Method {
    const type = (): Method['request'] => {
      const use = {
        isStream: this.expect('(').take('stream') !== undefined,
        name: this.dottedName(),
      }
      this.expect(')')
      return use
    }
    const [name, request] = [this.expect('rpc').name(), type()]
    this.expect('returns')
    const method = { name, request, response: type(), options: [] }
    if (!this.take(';')) this.#block(method, () => this.expect('option'))
    return method
  }

  #reserved({ reserved, reservedNames }: Reservations, min: number, max: number): void {
    this.#list(() =>
      /^[-\d]/.test(this.current)
        ? reserved.push(this.#range(min, max))
        : reservedNames.push(this.isString ? String(this.string()) : this.name()),
    )
    this.expect(';')
  }

  #range(min: number, max: number): Range {
    const first = this.integer(min, max)
    if (!this.take('to')) return [first, first]
    return [first, this.take('max') ? max : this.integer(first, max)]
  }

  #list<T>(item: () => T): T[] {
    const items = [item()]
    while (this.take(',')) items.push(item())
    return items
  }

  #inlineOptions(): Option[] {
    if (!this.take('[')) return []
    const options = this.#list(() => this.#option())
    this.expect(']')
    return options
  }

  #option(): Option {
    let name = this.#optionName('(', ')')
    while (this.take('.')) name += `.${this.#optionName('(', ')')}`
    return { name, value: this.expect('=').#value(1) }
  }

  /** Parses one part of an option's name. The name of an extension stands in the given brackets. */
  #optionName(open: string, close: string): string {
    if (!this.take(open)) return this.name()
    const name = this.dottedName()
    this.expect(close)
    return open + name + close
  }

  #value(level: number): OptionValue {
    checkNestingLevel(level)
    if (this.isString) return stringLiteralOf(this.string())
    if (this.take('[')) {
      const items = this.current === ']' ? [] : this.#list(() => this.#value(level + 1))
      this.expect(']')
      return items
    }
    const open = this.take('{', '<')
    if (open === undefined)
      return (this.take('-', '+') === '-' ? '-' : '') + this.match(LITERAL, 'a value')
    const members: Option[] = []
    while (!this.take(open === '{' ? '}' : '>')) {
      const name = this.#optionName('[', ']')
      this.take(':')
      members.push({ name, value: this.#value(level + 1) })
      this.take(',', ';')
    }
    return { members }
  }
}

function newMessage(name: string): ProtoMessage {
  return {
    name,
    options: [],
    messages: [],
    enums: [],
    extends: [],
    fields: [],
    oneofs: [],
    reserved: [],
    reservedNames: [],
    extensionRanges: [],
  }
}
