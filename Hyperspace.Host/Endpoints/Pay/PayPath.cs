using System.Diagnostics.CodeAnalysis;

namespace Hyperspace.Host.Endpoints.Pay;

/// <summary>Parses URL paths under <c>/pay/</c>.</summary>
internal static class PayPath
{
    private const string Prefix = "/pay/";

    /// <summary>Extracts the tool name from a URL path of the form <c>/pay/{name}</c> or <c>/pay/{peerId}/{name}</c>.</summary>
    public static bool TryParseToolName(string? path, [NotNullWhen(true)] out string? tool)
    {
        tool = path is not null && path.StartsWith(Prefix, StringComparison.Ordinal) ? path[(path.LastIndexOf('/') + 1)..] : null;
        return tool is { Length: > 0 } && path!.Count(c => c == '/') <= 3;
    }
}
