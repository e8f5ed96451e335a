using Hyperspace.Actors.Access;
using Hyperspace.Actors.Sharing;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>shared.list</c> API method.</summary>
internal sealed class SharedMethods(SharedLog log, IPeerDirectory directory)
{
    public IEnumerable<ApiMethod> All() => [ApiMethod.Create((Dto.SharedList request, CancellationToken ct) => Task.Run(() => List(request), ct))];

    private IReadOnlyList<Dto.SharedItem> List(Dto.SharedList r)
    {
        try
        {
            var entries = log.List(new SharedFilter(r.Kind, r.To is null ? null : FindRecipients(r.To), r.Query, r.Since, r.All, r.Limit, r.Offset));
            return [.. entries.Select(e => new Dto.SharedItem(e.At, e.Kind, e.To.Type, e.To.Name, e.Id == "" ? null : e.Id, e.Summary, e.Count, e.FirstAt))];
        }
        catch (IOException e)
        {
            throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.Internal, $"Cannot read the list of shared data: {e.Message} Call node.diagnose."));
        }
    }

    private List<string> FindRecipients(string to) =>
        Uri.TryCreate(to, UriKind.Absolute, out var url) && url.Scheme is "http" or "https"
            ? [url.GetComponents(UriComponents.SchemeAndServer, UriFormat.UriEscaped)]
            : [to, .. directory.Circles.SelectMany(circle => circle.Members).Where(member => directory.GetDisplayName(member) == to)];
}
