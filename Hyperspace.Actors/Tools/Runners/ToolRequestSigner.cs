using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>The identity and price of the call for which a tool runs.</summary>
/// <param name="Key">The caller and its request id.</param>
/// <param name="Price">The price paid for the call.</param>
internal sealed record PricedCall(CallKey Key, ToolPrice Price);

/// <summary>
/// Adds the caller and price to requests for an HTTP tool, and signs them with this peer's key using HTTP Message Signatures (RFC 9421). The tool's server can
/// then verify that a request came from this peer. The contract is in docs/tools.md.
/// </summary>
internal sealed class ToolRequestSigner(PeerIdentity identity, TimeProvider time)
{
    private const string Label = "hyperspace";

    /// <summary>Adds the call and signature headers to a request, replacing any headers with the same names.</summary>
    /// <param name="request">The request to sign, with its URL already set.</param>
    /// <param name="body">The request body.</param>
    /// <param name="tool">The tool's name.</param>
    /// <param name="call">The caller, request id and price.</param>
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
        var (parameters, text) = BuildSignatureBase(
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

    /// <summary>Builds the signature parameters and the signature base for a list of components (RFC 9421, 2.5).</summary>
    internal static (string Parameters, string Text) BuildSignatureBase(IReadOnlyList<(string Name, string Value)> components, string extraParameters)
    {
        var parameters = $"({string.Join(' ', components.Select(c => $"\"{c.Name}\""))}){extraParameters}";
        var lines = components.Select(c => $"\"{c.Name}\": {c.Value}").Append($"\"@signature-params\": {parameters}");
        return (parameters, string.Join('\n', lines));
    }
}
