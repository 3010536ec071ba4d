/** The task that signed lists always contain. It has its own module so that the pages can import it without zod. */
export const GENERAL_TASK = 'general';
