using System.Buffers.Text;
using System.Net;
using System.Text.Json.Serialization;
using Coreutil.Core.Tls;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Hosts;

/// <summary>
/// A machine that <c>coreutil setup</c> or <c>coreutil node</c> has admitted. Only root of a member can change this record.
/// </summary>
/// <param name="Id">The ID of the machine in the fleet.</param>
/// <param name="Port">The first of its four ports.</param>
/// <param name="Key">Its public key, as a SubjectPublicKeyInfo in base64. Empty for a removed machine that had registered none.</param>
/// <param name="MemberId">The ID of its member of etcd, if it has one.</param>
/// <param name="SecretKeyId">The ID of the cluster's key for secrets. A worker publishes it without having the key.</param>
/// <param name="EtcdCredentials">Names what a worker has got for an external etcd, so that its removal can say what to change.</param>
/// <param name="Name">The host name of a removed machine, because the registry forgets it.</param>
/// <param name="Grant">The limits of a worker that a token has admitted. Null for a machine that is trusted.</param>
public sealed record Host(
    string Id, string Address, int Port, string Key, bool IsWorker = false, HostState State = HostState.Present, string? MemberId = null,
    string? SecretKeyId = null, string? EtcdCredentials = null, string? Name = null, WorkerGrant? Grant = null)
{
    [JsonIgnore]
    public bool IsRemoved => State == HostState.Removed;

    [JsonIgnore]
    public string Fingerprint => ShownKey.FingerprintOf(Convert.FromBase64String(Key));

    [JsonIgnore]
    public string PeerUrl => UrlOf(Port + 1);

    [JsonIgnore]
    public string ApiUrl => UrlOf(Port + 3);

    /// <summary>The ID becomes a part of keys, so it must be one visible component.</summary>
    [JsonIgnore]
    public bool IsWellFormed =>
        Id is [not ('_' or '.'), ..] and { Length: <= 255 } && !Id.Any(letter => letter is '/' || char.IsControl(letter))
        && IPAddress.TryParse(Address, out _) && Port is > 0 and <= IPEndPoint.MaxPort - 3 && Base64.IsValid(Key);

    private string UrlOf(int port) => $"https://{new IPEndPoint(IPAddress.Parse(Address), port)}";
}

public enum HostState
{
    Present,

    /// <summary>The machine is being removed. It stops its units, and keeps its rights so that it can report their end.</summary>
    Leaving,

    Removed,
}
