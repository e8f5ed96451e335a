using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Hyperspace.Actors.Guard;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>Redacts text that many runs repeat: system prompts and earlier turns. It remembers only hashes. This type is thread-safe.</summary>
internal sealed class RepeatedText
{
    private const int MaxHashes = 32_768;

    private readonly HashSet<UInt128> _clean = [];

    /// <summary>Returns a text without its credentials. A text that had none is not scanned again.</summary>
    public string Redact(string text)
    {
        var hash = MemoryMarshal.Read<UInt128>(SHA256.HashData(MemoryMarshal.AsBytes(text.AsSpan())));
        lock (_clean)
        {
            if (_clean.Contains(hash))
            {
                return text;
            }
        }

        var redacted = Redactor.Apply(text, Audience.Private);
        lock (_clean)
        {
            if (redacted == text && _clean.Add(hash) && _clean.Count > MaxHashes)
            {
                _clean.Clear();
            }
        }

        return redacted;
    }
}
