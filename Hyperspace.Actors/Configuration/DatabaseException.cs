namespace Hyperspace.Actors.Configuration;

/// <summary>The database can't be used; the message says why and what to do, and has no password.</summary>
public sealed class DatabaseException(string message, Exception? inner = null) : Exception(message, inner);
