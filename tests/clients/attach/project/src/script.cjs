// Nothing handles the rejection, so this exits with 1.
require('./shop.cjs').refuse('script');
