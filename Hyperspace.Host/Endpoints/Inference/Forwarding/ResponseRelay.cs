using System.Buffers;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>Copies a provider's response body to the client, without the API key. The observer reads each part before the client can act on it.</summary>
/// <param name="client">The client's response.</param>
/// <param name="key">The provider's API key, or null.</param>
/// <param name="answer">The observer.</param>
/// <param name="onRead">Awaited after the observer has read a part, and before that part is sent.</param>
internal sealed class ResponseRelay(HttpResponse client, string? key, AnswerObserver answer, Func<ValueTask> onRead)
{
    // A shorter key is a placeholder, such as "EMPTY", which an answer can contain by chance.
    private const int MinSecretLength = 8;
    private const string Mask = "***";

    private readonly byte[][] _spellings = [.. Spell(key).Select(Encoding.UTF8.GetBytes)];
    private bool _isInHiddenEvent;

    /// <summary>Whether the chunk with the usage is withheld. A client that has not asked for it expects a choice in every chunk.</summary>
    public bool HidesUsage { get; init; }

    public static string Conceal(string text, string? key) =>
        Spell(key).Aggregate(text, (masked, secret) => masked.Replace(secret, Mask, StringComparison.Ordinal));

    /// <summary>Copies server-sent events line by line, and any other body as a whole.</summary>
    /// <exception cref="IOException">The response broke off, or is too large.</exception>
    public async Task CopyAsync(Stream body, bool isStream, CancellationToken cancellationToken)
    {
        using var buffer = new PooledBuffer();
        while (await body.ReadAsync(buffer.GetMemory(), cancellationToken) is > 0 and var count)
        {
            buffer.Advance(count);
            var ready = buffer.Written[..CountReady(buffer.Written.Span, count, isStream)];
            await SendLinesAsync(ready, cancellationToken);
            buffer.RemoveStart(ready.Length);
            if (buffer.Written.Length > ModelApiLimits.MaxResponseBytes)
            {
                throw new IOException($"The response exceeds {ModelApiLimits.MaxResponseBytes} bytes.");
            }
        }

        answer.ReadBody(buffer.Written);
        await onRead();
        if (!client.HasStarted && FindKey(buffer.Written.Span) is null)
        {
            client.ContentLength = buffer.Written.Length;
        }

        await client.StartAsync(cancellationToken);
        Write(buffer.Written.Span);
    }

    // JSON writers differ in which of a Base64 key's symbols they escape.
    private static IEnumerable<string> Spell(string? key) =>
        "/+=".Aggregate<char, IEnumerable<string>>(key is { Length: >= MinSecretLength } ? [key] : [], (spellings, symbol) =>
            spellings.SelectMany(_ => Escape(symbol), (spelling, form) => spelling.Replace($"{symbol}", form, StringComparison.Ordinal)).Distinct()
        );

    private static string[] Escape(char symbol) => [$"{symbol}", symbol == '/' ? @"\/" : $@"\u{(int)symbol:x4}", $@"\u{(int)symbol:X4}"];

    // Some providers keep a connection alive with white space before their JSON.
    private static int CountReady(ReadOnlySpan<byte> pending, int added, bool isStream)
    {
        if (!isStream)
        {
            return pending.ContainsAnyExcept(" \r\n"u8) ? 0 : pending.Length;
        }

        var lineEnd = pending[^added..].LastIndexOf((byte)'\n');
        return lineEnd < 0 ? 0 : pending.Length - added + lineEnd + 1;
    }

    private async ValueTask SendLinesAsync(ReadOnlyMemory<byte> lines, CancellationToken cancellationToken)
    {
        if (lines.IsEmpty)
        {
            return;
        }

        await client.StartAsync(cancellationToken);
        while (!lines.IsEmpty)
        {
            var line = lines.Span.IndexOf((byte)'\n') is >= 0 and var end ? lines[..(end + 1)] : lines;
            _isInHiddenEvent |= answer.ReadLine(line) && HidesUsage;
            Write(_isInHiddenEvent ? [] : line.Span);
            _isInHiddenEvent &= line.Span.ContainsAnyExcept("\r\n"u8);
            lines = lines[line.Length..];
        }

        await onRead();
        await client.BodyWriter.FlushAsync(cancellationToken);
    }

    private Range? FindKey(ReadOnlySpan<byte> bytes)
    {
        Range? first = null;
        foreach (var spelling in _spellings)
        {
            if (bytes[..(first?.Start ?? ^0)].IndexOf(spelling) is >= 0 and var start)
            {
                first = start..(start + spelling.Length);
            }
        }

        return first;
    }

    private void Write(ReadOnlySpan<byte> bytes)
    {
        while (FindKey(bytes) is { } secret)
        {
            client.BodyWriter.Write(bytes[..secret.Start]);
            Encoding.UTF8.GetBytes(Mask, client.BodyWriter);
            bytes = bytes[secret.End..];
        }

        client.BodyWriter.Write(bytes);
    }
}
