// The types of what the checked files import from elements.js.

/** An element's description, a text, a list of either, or nothing. */
export type Content = unknown;
type Point = [x: number, y: number];

export function h(tag: string, attributes?: Record<string, unknown>, ...children: Content[]): Content;
export function button(words: Content, onclick: (event: MouseEvent) => void, more?: Record<string, unknown>): Content;
export function remark(words: Content): Content;
export function badge(words: Content, kind: string): Content;
export function table(caption: string, heads: string[], rows: Content[][], keys?: string[]): Content;
export function withCommands(text: string, plain?: (part: string) => Content): Content;
export function picture(about: string, width: number, height: number, ...parts: Content[]): Content;
export function label(x: number, y: number, words: Content, kind?: string): Content;
export function box(corner: Point, width: number, height: number, kind?: string): Content;
export function line(points: Point[], kind?: string): Content;
export function figure(number: number | bigint): string;
export function lineKey(kind: string): Content;
export function boxKey(kind: string): Content;
export function legend(...entries: [symbol: Content, words: string][]): Content;
export function question(name: string, value: string, submit: (text: string) => void, ...more: Content[]): Content;
