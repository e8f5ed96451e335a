using Hyperspace.Actors.Guard.Sharing;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>shared.list</c> API method.</summary>
internal sealed class SharedMethods(SharedLog log, IPeerDirectory directory) : IApiMethods
{
    public IEnumerable<ApiMethod> All() => [ApiMethod.Create((Dto.SharedList request, CancellationToken ct) => Task.Run(() => List(request), ct))];

    private IReadOnlyList<Dto.SharedItem> List(Dto.SharedList request)
    {
        try
        {
            var recipients = request.To is null ? null : FindRecipients(request.To);
            var filter = new SharedFilter(request.Kind, recipients, request.Query, request.Since, request.All, request.Limit, request.Offset);
            var items = new List<Dto.SharedItem>();
            foreach (var entry in log.List(filter))
            {
                var id = entry.Id == "" ? null : entry.Id;
                items.Add(new Dto.SharedItem(entry.At, entry.Kind, entry.To.Type, entry.To.Name, id, entry.Summary, entry.Count, entry.FirstAt));
            }

            return items;
        }
        catch (IOException e)
        {
            throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.Internal, $"Cannot read the list of shared data: {e.Message} Call node.diagnose."));
        }
    }

    private List<string> FindRecipients(string to)
    {
        if (Uri.TryCreate(to, UriKind.Absolute, out var url) && url.Scheme is "http" or "https")
        {
            return [url.GetComponents(UriComponents.SchemeAndServer, UriFormat.UriEscaped)];
        }

        var members = directory.Circles.SelectMany(circle => circle.Members);
        return [to, .. members.Where(member => directory.GetDisplayName(member) == to)];
    }
}
