using System.Text.Json;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>
/// Checks this EIP-712 implementation and the selected secp256k1 library against a file of test vectors. The file format is <c>{vectors:[{id, domain,
/// domainTypes, types, primaryType, message, digest, privateKey, address, signature}], malleability?:[{digest, signer, signature, strictAccept}],
/// mustReject?:[{domain, types, primaryType, message}]}</c>.
/// </summary>
public static class TypedDataVectors
{
    private static readonly Section[] Sections =
    [
        new("vectors", CheckVector),
        new("malleability", CheckMalleability),
        new("mustReject", (row, _) => CheckMustReject(row)),
    ];

    /// <summary>The result of checking a file of test vectors.</summary>
    /// <param name="Passed">The number of rows that passed, across all three sections.</param>
    /// <param name="Failures">The rows that failed.</param>
    public sealed record Outcome(int Passed, IReadOnlyList<Failure> Failures);

    /// <summary>A test vector that failed.</summary>
    /// <param name="Kind">The section of the file: <c>vectors</c>, <c>malleability</c> or <c>mustReject</c>.</param>
    /// <param name="Id">The row's ID, or its position in the file if it has no ID.</param>
    /// <param name="Reason">The reason for the failure.</param>
    public sealed record Failure(string Kind, string Id, string Reason);

    /// <summary>Checks every row of a test vector file with the selected secp256k1 library.</summary>
    /// <exception cref="FormatException">The JSON is not a valid test vector file.</exception>
    public static Outcome Check(JsonElement file) => Check(file, Secp256k1.Library);

    /// <summary>Checks a test vector file like <see cref="Check(JsonElement)"/>, using the specified library.</summary>
    internal static Outcome Check(JsonElement file, ISecp256k1 library)
    {
        if (file.ValueKind != JsonValueKind.Object || !file.TryGetProperty("vectors", out _))
        {
            throw new FormatException("The file must be a JSON object with a 'vectors' member.");
        }

        // Third-party files can have extra metadata. Reject only near-miss names, because a misspelled section would be skipped silently.
        string[] kinds = [.. Sections.Select(section => section.Kind)];
        var unknown = file.EnumerateObject().Select(member => member.Name).Where(name => !kinds.Contains(name));
        if (unknown.FirstOrDefault(name => NameSuggestions.FindClosest(name, kinds) is not null) is { } misspelled)
        {
            throw new FormatException(NameSuggestions.Validate([misspelled], kinds, "member"));
        }

        var passed = 0;
        var failures = new List<Failure>();
        foreach (var (kind, check) in Sections)
        {
            foreach (var (index, row) in GetRows(file, kind).Index())
            {
                if (RunCheck(check, row, library) is { } reason)
                {
                    failures.Add(new Failure(kind, GetId(row) ?? $"{kind}[{index}]", reason));
                }
                else
                {
                    passed++;
                }
            }
        }

        return new Outcome(passed, failures);
    }

    private static string? RunCheck(Func<JsonElement, ISecp256k1, string?> check, JsonElement row, ISecp256k1 library)
    {
        try
        {
            return check(row, library);
        }
        catch (FormatException e)
        {
            return e.Message;
        }
    }

    private static string? CheckVector(JsonElement row, ISecp256k1 library)
    {
        var digest = TypedDataJson.Digest(row);
        var expected = Hex.Parse(TypedDataJson.GetString(row, "digest"));
        if (!digest.AsSpan().SequenceEqual(expected))
        {
            return $"Digest mismatch: the computed digest is {Hex.Encode(digest)}.";
        }

        var privateKey = Hex.Parse(TypedDataJson.GetString(row, "privateKey"));
        if (!library.IsPrivateKey(privateKey))
        {
            return "The private key is invalid.";
        }

        var address = Hex.Parse(TypedDataJson.GetString(row, "address"));
        var signature = Hex.Parse(TypedDataJson.GetString(row, "signature"));
        if (!library.GetAddress(privateKey).AsSpan().SequenceEqual(address))
        {
            return "The address does not match the private key.";
        }

        if (!library.Sign(privateKey, digest).AsSpan().SequenceEqual(signature))
        {
            return "Signing with the private key produces a different signature.";
        }

        if (!library.IsSignedBy(address, digest, signature))
        {
            return "The address recovered from the signature does not match the expected address.";
        }

        return null;
    }

    private static string? CheckMalleability(JsonElement row, ISecp256k1 library)
    {
        if (row.ValueKind != JsonValueKind.Object)
        {
            throw new FormatException("The row must be a JSON object.");
        }

        if (!row.TryGetProperty("strictAccept", out var strict) || strict.ValueKind is not (JsonValueKind.True or JsonValueKind.False))
        {
            throw new FormatException("'strictAccept' must be true or false.");
        }

        var mustAccept = strict.GetBoolean();
        var digest = Hex.Parse(TypedDataJson.GetString(row, "digest"));
        var signer = Hex.Parse(TypedDataJson.GetString(row, "signer"));
        if (digest.Length != Secp256k1.DigestSize || signer.Length != Secp256k1.AddressSize)
        {
            throw new FormatException("The digest must be 32 bytes, and the signer's address must be 20 bytes.");
        }

        // A signature that is not valid hex also counts as rejected.
        var accepted = Hex.TryParse(TypedDataJson.GetString(row, "signature"), out var signature) && library.IsSignedBy(signer, digest, signature);
        if (accepted == mustAccept)
        {
            return null;
        }

        if (accepted)
        {
            return "The signature was accepted but should have been rejected.";
        }

        return "The signature was rejected but should have been accepted.";
    }

    private static string? CheckMustReject(JsonElement row)
    {
        try
        {
            var digest = TypedDataJson.Digest(row);
            return $"The data should have been rejected as invalid, but it was accepted and produced the digest {Hex.Encode(digest)}.";
        }
        catch (FormatException)
        {
            return null;
        }
    }

    private static IEnumerable<JsonElement> GetRows(JsonElement file, string kind)
    {
        if (!file.TryGetProperty(kind, out var rows) || rows.ValueKind == JsonValueKind.Null)
        {
            return [];
        }

        if (rows.ValueKind != JsonValueKind.Array)
        {
            throw new FormatException($"'{kind}' must be an array.");
        }

        return rows.EnumerateArray();
    }

    private static string? GetId(JsonElement row) =>
        row.ValueKind == JsonValueKind.Object && row.TryGetProperty("id", out var id) ? id.GetRawText().Trim('"') : null;

    /// <summary>A section of the file, with the function that returns why a row fails, or null if it passes.</summary>
    private sealed record Section(string Kind, Func<JsonElement, ISecp256k1, string?> CheckRow);
}
