namespace Hyperspace.Actors.Runtime.Models;

/// <summary>The exception thrown when a model's response is unusable.</summary>
/// <param name="reason">The reason for the failure, without any content of the response.</param>
internal sealed class ModelResponseException(string reason) : Exception(reason);
