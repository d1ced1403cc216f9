"""Finds a *flood*, a resource whose new objects fill etcd, and decides on its brake.

A *brake* makes the API server deny new objects of one scope: a resource, narrowed to a namespace, a field
manager or a user.

- Begin with `flood`, which says what a flood is. `flood_watch` feeds it.
- When is it braked, and how narrowly? `decision`. `brake_testing` tests the guess of a user.
- What is an automatic brake called, and what is recorded of it? `braking`.
- How much room does a rescue with a brake need? `late_brake`.
"""
