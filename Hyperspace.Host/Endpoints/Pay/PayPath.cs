using System.Diagnostics.CodeAnalysis;

namespace Hyperspace.Host.Endpoints.Pay;

/// <summary>Parses URL paths under <c>/pay/</c>.</summary>
internal static class PayPath
{
    private const string Prefix = "/pay/";

    /// <summary>Extracts the tool name from a URL path of the form <c>/pay/{name}</c> or <c>/pay/{peerId}/{name}</c>.</summary>
    public static bool TryParseToolName(string? path, [NotNullWhen(true)] out string? tool)
    {
        if (path is null || !path.StartsWith(Prefix, StringComparison.Ordinal))
        {
            tool = null;
            return false;
        }

        tool = path[(path.LastIndexOf('/') + 1)..];
        return tool.Length > 0 && path.Count(c => c == '/') <= 3;
    }
}
