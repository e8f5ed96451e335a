using System.Text.Json;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>Reads the <c>usage</c> object of OpenAI's and Anthropic's APIs, and of the providers that imitate them.</summary>
public static class ProviderUsage
{
    /// <summary>Returns the counts, which are 0 if they are absent.</summary>
    public static TokenUsage Read(JsonElement usage)
    {
        // Anthropic's totals omit the iterations that compact a conversation or consult another model.
        var iterations = usage.At("iterations").Items().Select(ReadCounts).Aggregate(default(TokenUsage), (a, b) => Combine(a, b, (x, y) => x + y));
        return Max(ReadCounts(usage), iterations);
    }

    /// <summary>Merges two reports of one stream. The counts are cumulative, and a later report can omit some.</summary>
    public static TokenUsage Max(TokenUsage first, TokenUsage second) => Combine(first, second, Math.Max);

    private static TokenUsage ReadCounts(JsonElement usage)
    {
        JsonElement[] parents = [usage, usage.At("prompt_tokens_details"), usage.At("input_tokens_details")];
        var input = Find("prompt_tokens", "input_tokens");
        var output = Find("completion_tokens", "output_tokens");
        var read = Find("cached_tokens", "cache_read_input_tokens", "prompt_cache_hit_tokens", "num_cached_tokens");
        var written = Find("cache_write_tokens", "cache_creation_input_tokens");
        var total = Find("total_tokens");

        // Anthropic counts cached tokens beside the input. Some proxies do the same under OpenAI's names, which only the total reveals.
        var isAnthropic = Find("prompt_tokens", "total_tokens") == 0 && Find("cache_read_input_tokens", "cache_creation_input_tokens") > 0;
        if (isAnthropic || read > input || total - input - output == read + written)
        {
            input += read + written;
        }

        // Some embedding servers report only a total.
        input = input + output == 0 ? total : input;

        // Gemini and xAI count reasoning only in the total.
        return new(input, read, Math.Max(output, total - input))
        {
            CacheWrites = written,
            LongCacheWrites = usage.At("cache_creation").At("ephemeral_1h_input_tokens").Count(),
        };

        long Find(params string[] names) => names.Max(name => parents.Max(parent => parent.At(name).Count()));
    }

    private static TokenUsage Combine(TokenUsage a, TokenUsage b, Func<long, long, long> combine) =>
        new(combine(a.Input, b.Input), combine(a.CachedInput, b.CachedInput), combine(a.Output, b.Output))
        {
            CacheWrites = combine(a.CacheWrites, b.CacheWrites),
            LongCacheWrites = combine(a.LongCacheWrites, b.LongCacheWrites),
        };
}
