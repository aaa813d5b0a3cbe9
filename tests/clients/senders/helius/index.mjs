export { createHelius } from 'helius-sdk';
