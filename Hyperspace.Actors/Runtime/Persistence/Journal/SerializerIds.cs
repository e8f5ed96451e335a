namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>The ids of this project's Akka serializers. The ids are stored in journals and must never be reused.</summary>
public static class SerializerIds
{
    /// <summary>The Hyperion serializer for cluster-internal messages of known types.</summary>
    public const int Hyperion = 5000;

    /// <summary>The serializer for session events.</summary>
    public const int State = 5001;

    /// <summary>The serializer for channel events.</summary>
    public const int Micropayments = 5002;

    /// <summary>The serializer for tool registry events.</summary>
    public const int Tools = 5003;

    /// <summary>The serializer for events about recorded runs and playbooks.</summary>
    public const int Learning = 5004;

    /// <summary>The serializer for chain transaction events.</summary>
    public const int Chain = 5005;

    /// <summary>The serializer for HTTP 402 charge events.</summary>
    public const int Charge = 5006;

    /// <summary>The serializer for ledger events.</summary>
    public const int Ledger = 5007;

    /// <summary>The serializer for events about payments that this peer makes over HTTP.</summary>
    public const int Fetch = 5008;

    /// <summary>The serializer for events about channel transfers to other chains.</summary>
    public const int Bridge = 5009;

    /// <summary>The serializer for reputation events.</summary>
    public const int Reputation = 5010;

    /// <summary>The serializer for task events.</summary>
    public const int Tasks = 5011;

    /// <summary>The serializer for circle events.</summary>
    public const int Circles = 5012;

    /// <summary>The serializer for the totals of the daily quotas.</summary>
    public const int Quotas = 5014;

    /// <summary>The serializer for the state of retention.</summary>
    public const int Retention = 5017;

    /// <summary>The serializer for scoped tokens.</summary>
    public const int ScopedTokens = 5019;

    /// <summary>The serializer for token transfers from the wallet.</summary>
    public const int Wallet = 5020;
}
