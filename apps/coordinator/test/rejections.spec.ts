import { testRejections } from './suites/rejections';

testRejections('sqlite');
