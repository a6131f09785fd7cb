/** A string that is HTML already, and that {@link markup} therefore does not escape. */
export class Html {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

export type HtmlContent = Html | string | number | bigint | readonly HtmlContent[] | undefined

const ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
}

/**
 * A template tag that builds HTML. It escapes every inserted value that is not {@link Html},
 * because names from a directory can hold anything. Invisible characters, and those that change the
 * writing direction, are shown as escapes.
 */
export function markup(parts: TemplateStringsArray, ...values: readonly HtmlContent[]): Html {
  return new Html(parts.reduce((text, part, i) => text + contentText(values[i - 1]) + part))
}

function contentText(content: HtmlContent): string {
  if (content === undefined) return ''
  if (content instanceof Html) return content.text
  if (typeof content === 'object') return content.map(contentText).join('')
  return String(content)
    .replace(
      /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu,
      (char) => `\\u{${char.codePointAt(0)?.toString(16) ?? ''}}`,
    )
    .replace(/[&<>"']/g, (char) => ENTITIES[char] ?? char)
}
