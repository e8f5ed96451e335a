using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Host.Common.Configuration;

/// <summary>The <c>start</c> option that selects where a capability search continues if it finds no suitable local result.</summary>
internal static class MatrixOption
{
    internal const string KeyVariable = "HYPERSPACE_MATRIX_KEY";

    /// <summary>Parses the option's value. Returns null and an error message, which never includes the value, if the value is invalid.</summary>
    internal static MatrixOptions? Parse(string text, string? key, out string error)
    {
        (var options, error) = ModelEndpointOption.SplitPair(text) switch
        {
            ("local", "") => (new MatrixOptions(), ""),
            ("peers", "") => (new MatrixOptions { Mode = MatrixSource.Peers }, ""),
            ("api", _) when !ModelEndpointOption.IsValidKey(key) => (null, $"the key in {KeyVariable} is not valid in an HTTP header. Copy the key again."),
            ("api", var address) when ModelEndpointOption.ParseUrl(address) is { } url => (
                new MatrixOptions
                {
                    Mode = MatrixSource.Api,
                    ApiUrl = url,
                    ApiKey = key,
                },
                ""
            ),
            ("api", _) => (null, $"the API's URL is missing or invalid. Use api=URL, without a user, query or fragment. Put the key in {KeyVariable}."),
            _ => ((MatrixOptions?)null, "invalid mode. Specify local, peers or api=URL."),
        };
        return options;
    }
}
