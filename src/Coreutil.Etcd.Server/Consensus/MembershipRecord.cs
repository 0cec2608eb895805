using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>Why a membership change was refused. All members refuse the same changes.</summary>
internal enum MembershipRefusal
{
    /// <summary>A removed id can never be used again, because a removed member must not return with its old log.</summary>
    IdRemoved,
    IdExists,
    IdNotFound,
    PeerUrlExists,

    /// <summary>Two simultaneous requests could otherwise each remove one of the last two members.</summary>
    LastMember,
}

/// <summary>A membership change as the log contains it: the data for the raft core, the origin of the request, and the peer URLs.</summary>
internal sealed record MembershipRecord(RequestOrigin Origin, MembershipChangeKind Kind, ulong Member, ImmutableArray<string> PeerUrls)
{
    public MembershipChange ToChange()
    {
        byte[] urls = EtcdJson.WriteObject(writer => writer.WriteStrings("peerURLs", PeerUrls));
        byte[] context = new byte[RequestOrigin.Size + urls.Length];
        Origin.WriteTo(context);
        urls.CopyTo(context, RequestOrigin.Size);
        return new MembershipChange(Kind, new NodeId(Member), context);
    }

    public static MembershipRecord Of(MembershipChange change)
    {
        var context = change.Context.Span;
        var origin = RequestOrigin.Read(context);
        var reader = new Utf8JsonReader(context[RequestOrigin.Size..]);
        var urls = JsonFields.Texts(JsonElement.ParseValue(ref reader), "peerURLs");
        return new MembershipRecord(origin, change.Kind, change.Member.Value, urls.IsDefault ? [] : urls);
    }

    public override string ToString() => string.Create(
        System.Globalization.CultureInfo.InvariantCulture, $"{Kind} {Member:x} {string.Join(',', PeerUrls)}");
}
