using DnsClient;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Queries this machine's DNS servers for TXT records, which the .NET resolver cannot do. DnsClient is loaded by the first query.</summary>
internal sealed class SystemDns
{
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(2);
    private readonly Lazy<LookupClient> _client = new(CreateClient, LazyThreadSafetyMode.PublicationOnly);

    /// <inheritdoc cref="TxtLookup"/>
    public async Task<IReadOnlyList<string>> LookUpTxtAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            var response = await _client.Value.QueryAsync(name, QueryType.TXT, QueryClass.IN, cancellationToken).ConfigureAwait(false);
            if (response.Header.ResponseCode is DnsHeaderResponseCode.NoError or DnsHeaderResponseCode.NotExistentDomain)
            {
                return [.. response.Answers.TxtRecords().Select(record => string.Concat(record.Text))];
            }

            throw new IOException($"the DNS server reported '{response.ErrorMessage}'");
        }
        catch (Exception e) when (e is DnsResponseException or DnsResponseParseException or DnsXidMismatchException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new IOException("no DNS server sent a valid answer", e);
        }
        catch (Exception e) when (e is ArgumentException or InvalidOperationException or AggregateException)
        {
            throw new IOException("the name is invalid or this machine has no DNS server", e);
        }
    }

    private static LookupClient CreateClient() =>
        new(
            new LookupClientOptions
            {
                Timeout = QueryTimeout,
                Retries = 1,
                UseRandomNameServer = false,
            }
        );
}
