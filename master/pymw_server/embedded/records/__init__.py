"""The project's database, and its contents: accounts, computers, app versions, files, jobs."""
