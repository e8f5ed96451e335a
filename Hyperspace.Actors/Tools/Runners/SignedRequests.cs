using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>The call that a tool is run for.</summary>
/// <param name="Key">Who calls, and the caller's name for the call.</param>
/// <param name="Price">What is paid for it.</param>
internal sealed record PricedCall(CallKey Key, ToolPrice Price);

/// <summary>
/// Tells the server behind a tool who calls it and what was paid, signed with this peer's key by HTTP Message Signatures (RFC 9421), so that the server
/// can tell this peer's requests from anybody's. docs/tools.md is the contract.
/// </summary>
internal sealed class SignedRequests(PeerIdentity identity, TimeProvider time)
{
    private const string Label = "hyperspace";

    /// <summary>Adds the headers, in place of any of the same names.</summary>
    /// <param name="request">The request, with its URL.</param>
    /// <param name="body">Its body.</param>
    /// <param name="tool">The tool's name.</param>
    /// <param name="call">The call.</param>
    public void Sign(HttpRequestMessage request, ReadOnlySpan<byte> body, string tool, PricedCall call)
    {
        (string Name, string Value)[] headers =
        [
            ("content-digest", $"sha-256=:{Convert.ToBase64String(SHA256.HashData(body))}:"),
            ("hyperspace-tool", tool),
            ("hyperspace-buyer", Uri.EscapeDataString(call.Key.Caller)),
            ("hyperspace-request", Uri.EscapeDataString(call.Key.RequestId)),
            ("hyperspace-price", call.Price.ToString()),
        ];
        var (parameters, text) = Base(
            [("@method", request.Method.Method), ("@path", request.RequestUri!.AbsolutePath), .. headers],
            $";created={time.GetUtcNow().ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture)};keyid=\"{identity.PeerId}\";alg=\"ed25519\""
        );
        var signature = Convert.ToBase64String(identity.Keys.Sign(Encoding.UTF8.GetBytes(text)));
        foreach (var (name, value) in headers.Append(("signature-input", $"{Label}={parameters}")).Append(("signature", $"{Label}=:{signature}:")))
        {
            request.Headers.Remove(name);
            request.Headers.TryAddWithoutValidation(name, value);
        }
    }

    /// <summary>The signature parameters of components, and the signature base that is signed (RFC 9421, 2.5).</summary>
    internal static (string Parameters, string Text) Base(IReadOnlyList<(string Name, string Value)> components, string further)
    {
        var parameters = $"({string.Join(' ', components.Select(c => $"\"{c.Name}\""))}){further}";
        var lines = components.Select(c => $"\"{c.Name}\": {c.Value}").Append($"\"@signature-params\": {parameters}");
        return (parameters, string.Join('\n', lines));
    }
}
