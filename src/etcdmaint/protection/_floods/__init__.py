"""Finds a flood of new objects, and decides on its brake.

- What is a flood? `flood`, fed by `flood_watch`.
- When is it braked, and how narrowly? `decision`. `brake_testing` tests the guess of a user.
- What is an automatic brake called, and what is recorded of it? `braking`.
- How much room does a rescue with a brake need? `late_brake`.
"""
