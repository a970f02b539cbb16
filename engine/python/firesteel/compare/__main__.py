from firesteel import own_command

own_command.serve("firesteel.compare.command")
