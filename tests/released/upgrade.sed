# The steps that the changelog asks of a program that follows the manual of release 0.1.6, and nothing else.
# `run manual` applies them with `sed -E` to the pages and their programs. Give each step its text as a comment.
