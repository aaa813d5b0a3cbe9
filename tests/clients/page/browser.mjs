// The system's Chromium, or the browser that CHROMIUM names.

import { chromium } from 'playwright-core';

export const VIEWS = ['Time', 'Towers', 'Turbine', 'Gossip', 'Network', 'Transaction', 'Numbers'];
export const WIDE = { width: 1440, height: 900 };

export const launch = () => chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium' });
export const button = (page, name) => page.getByRole('button', { name, exact: true });
