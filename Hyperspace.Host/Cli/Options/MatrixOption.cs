using System.CommandLine;
using Hyperspace.Actors.Configuration;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The <c>start</c> option that selects where a capability search continues if it finds no suitable local result.</summary>
internal sealed class MatrixOption
{
    private const string KeyVariable = "HYPERSPACE_MATRIX_KEY";

    /// <summary>The <c>--matrix</c> option.</summary>
    public Option<string?> Option { get; } =
        new("--matrix")
        {
            Description =
                "The fallbacks of a search without a fitting local result: 'local' for none, 'peers' to send the query to your circle, or "
                + $"'api=URL' to then also send it to a search API, with the key in {KeyVariable} (default: local). [env: HYPERSPACE_MATRIX]",
        };

    /// <summary>Reads the option.</summary>
    public MatrixOptions Read(ParseResult parsed)
    {
        var (text, source) = Settings.Resolve(parsed, Option, "MATRIX", "local");
        var key = Environment.GetEnvironmentVariable(KeyVariable) is { Length: > 0 } value ? value : null;
        return Parse(text, key, out var error) ?? throw CommandException.Usage($"{source}: {error}");
    }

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
