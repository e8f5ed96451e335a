using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>Options for the remote sources that <c>matrix.search</c> falls back to when no local capability matches well.</summary>
public sealed record MatrixOptions
{
    /// <summary>The last source in the fallback order that a search may use. The default is the local index.</summary>
    public MatrixSource Mode { get; init; }

    /// <summary>The URL of a JSON-RPC endpoint that implements <c>matrix.search</c>. Required for <see cref="MatrixSource.Api"/>.</summary>
    public Uri? ApiUrl { get; init; }

    /// <summary>The endpoint's bearer token, or null to send none.</summary>
    public string? ApiKey { get; init; }

    /// <summary>Returns the mode and the endpoint's origin, so that the key never reaches a log.</summary>
    public override string ToString() => $"{Mode} {ApiUrl?.GetOrigin()}";
}
