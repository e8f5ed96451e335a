using Hyperspace.Actors.Common;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Configuration;

/// <summary>The fallbacks of <c>matrix.search</c> when no local capability fits.</summary>
public sealed record MatrixOptions
{
    /// <summary>The last source that a search may use. The default is the local index.</summary>
    public MatrixSource Mode { get; init; }

    /// <summary>The URL of a JSON-RPC endpoint that implements <c>matrix.search</c>. Required for <see cref="MatrixSource.Api"/>.</summary>
    public Uri? ApiUrl { get; init; }

    /// <summary>The endpoint's bearer token, or null to send none.</summary>
    public string? ApiKey { get; init; }

    /// <summary>Returns the mode and the endpoint's origin, so that the key never reaches a log.</summary>
    public override string ToString() => $"{Mode} {ApiUrl?.GetOrigin()}";
}
