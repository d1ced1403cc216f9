# What a release had and the present code has not, by release and part. Only two reasons count: a later
# release contradicts it, or it was a wrong result. docs/how-to/upgrade.md tells users what to do.
#
# RELEASE:
#   PART:
#     - why: the reason
#       gone: ["subject | fact"]
3008eea: {}
