"""The uninstall: when its Job may act, and what it corrects once the operator has stopped."""
