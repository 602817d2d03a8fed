import { describe, expect, it } from 'vitest';
import { escapeHtml } from '../../src/base/escape.ts';
import { html, rawHtml, scriptJson } from '../../src/report/html.ts';

const HOSTILE = `</script><img src=x onerror="alert('1')">&`;

describe('html', () => {
  it('escapes text in content and in attributes', () => {
    const text = html`<p title="${HOSTILE}">${HOSTILE}</p>`.text;
    expect(text.match(/</g)).toHaveLength(2);
    expect(text.match(/"/g)).toHaveLength(2);
    expect(text).toContain('&lt;/script&gt;');
  });

  it('does not double-escape nested templates', () => {
    expect(html`<ul>${['a', 'b<'].map((item) => html`<li>${item}</li>`)}</ul>`.text).toBe(
      '<ul><li>a</li><li>b&lt;</li></ul>',
    );
  });

  it('omits null and false, but not zero', () => {
    expect(html`[${null}${false}${0}${''}]`.text).toBe('[0]');
  });

  it('makes control characters visible, including those that reverse text', () => {
    expect(escapeHtml('a\u0000b\u202e')).toBe('a\\u0000b\\u202e');
  });

  it('does not escape raw HTML', () => {
    expect(html`<style>${rawHtml('a > b {}')}</style>`.text).toBe('<style>a > b {}</style>');
  });
});

describe('JSON in a script element', () => {
  it('cannot end the element, and can be parsed again', () => {
    const value = { message: `${HOSTILE}<!--`, 'key</script>': [1] };
    const text = scriptJson(value).text;
    expect(text).not.toContain('<');
    expect(JSON.parse(text)).toEqual(value);
  });
});
