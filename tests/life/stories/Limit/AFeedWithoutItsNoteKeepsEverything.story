life feed
seed 6
operator verify
shows limit: feed without its note
8 flip a bit in a note: flipped bit in varve-feed.json
finish
