import { color } from 'chart.js/helpers';

/**
 * Returns the current value of a CSS custom property, which differs between light and dark mode.
 */
export function cssVariable(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}

export function cssPixels(name: string): number {
  return Number.parseFloat(cssVariable(name));
}

export function translucent(name: string): string {
  const opaque = cssVariable(name);
  return color(opaque).alpha(0.8).rgbString() ?? opaque;
}
