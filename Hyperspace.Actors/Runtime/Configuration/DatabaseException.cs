namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>The exception thrown when the database cannot be used. The message gives the cause and the remedy and never contains the password.</summary>
public sealed class DatabaseException(string message, Exception? inner = null) : Exception(message, inner);
