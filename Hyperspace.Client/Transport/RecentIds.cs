namespace Hyperspace.Client.Transport;

/// <summary>A set of the latest IDs. This type is thread-safe.</summary>
internal sealed class RecentIds
{
    private const int Capacity = 10_000;

    private readonly HashSet<string> _ids = [];
    private readonly Queue<string> _order = [];

    public void Add(string id)
    {
        lock (_ids)
        {
            if (_ids.Add(id))
            {
                _order.Enqueue(id);
            }

            if (_order.Count > Capacity)
            {
                _ids.Remove(_order.Dequeue());
            }
        }
    }

    public bool Contains(string? id)
    {
        lock (_ids)
        {
            return id is not null && _ids.Contains(id);
        }
    }
}
