using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;

namespace Coreutil.Etcd.Api;

/// <summary>A member of the cluster as <c>/v2/members</c> shows it. A member that was added but never started has no name and no client URLs.</summary>
public sealed record Member(ulong Id, string Name, ImmutableArray<string> PeerUrls, ImmutableArray<string> ClientUrls)
{
    /// <summary>The member receives the log and does not vote yet. Its JSON does not show this, because upstream etcd 2 has no learners.</summary>
    public bool IsLearner { get; init; }

    /// <summary>The id in lower-case hex without padding, as everywhere in the API.</summary>
    public string IdText => Id.ToString("x", CultureInfo.InvariantCulture);

    /// <summary>The host of the first peer URL, or an empty text. It tells members apart whose client URLs all name localhost.</summary>
    public string PeerHost => Uri.TryCreate(PeerUrls.FirstOrDefault(), UriKind.Absolute, out var url) ? url.DnsSafeHost : "";

    public void WriteTo(Utf8JsonWriter writer)
    {
        writer.WriteStartObject();
        writer.WriteString("id"u8, IdText);
        writer.WriteString("name"u8, Name);
        writer.WriteStrings("peerURLs", PeerUrls);
        writer.WriteStrings("clientURLs", ClientUrls);
        writer.WriteEndObject();
    }
}
