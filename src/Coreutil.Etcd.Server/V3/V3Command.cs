using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Wal;
using Google.Protobuf;

namespace Coreutil.Etcd.Server.V3;

/// <summary>A change of the v3 API as the log replicates it. Wal/README.md describes the format.</summary>
internal abstract record V3Command : ICommand
{
    public const byte Format = 5;
    public const byte ImportFormat = 6;

    private V3Command()
    {
    }

    /// <summary>The log contains these numbers, so they must never change.</summary>
    private enum Kind : byte
    {
        Enable = 1,
        Txn = 2,
        Compact = 3,
        Grant = 4,
        KeepAlive = 5,
        Revoke = 6,
        ExpireLeases = 7,
        Import = 8,
    }

    byte ICommand.Format => this is Import ? ImportFormat : Format;

    public static V3Command Read(ReadOnlySpan<byte> body)
    {
        var reader = new FieldReader(body);
        return (Kind)reader.Byte() switch
        {
            Kind.Enable => new Enable(),
            Kind.Txn => new Txn(TxnRequest.Parser.ParseFrom(body[1..])),
            Kind.Compact => new Compact((long)reader.Number()),
            Kind.Grant => new Grant((long)reader.Number(), (long)reader.Number()),
            Kind.KeepAlive => new KeepAlive((long)reader.Number()),
            Kind.Revoke => new Revoke((long)reader.Number(), (long)reader.Number()),
            Kind.ExpireLeases => new ExpireLeases(new((long)reader.Number())),
            Kind.Import => new Import(ImportRequest.Parser.ParseFrom(body[1..])),
            var unknown => throw new InvalidDataException($"unknown v3 command {unknown}"),
        };
    }

    void ICommand.WriteBody(RentedBuffer output)
    {
        (Kind Kind, long[] Numbers) fields = this switch
        {
            Enable => (Kind.Enable, []),
            Txn => (Kind.Txn, []),
            Compact compact => (Kind.Compact, [compact.Revision]),
            Grant grant => (Kind.Grant, [grant.Id, grant.TtlSeconds]),
            KeepAlive keepAlive => (Kind.KeepAlive, [keepAlive.Id]),
            Revoke revoke => (Kind.Revoke, [revoke.Id, revoke.CheckedRevision]),
            ExpireLeases expiry => (Kind.ExpireLeases, [expiry.LedFor.Ticks]),
            Import => (Kind.Import, []),
            _ => throw new InvalidOperationException($"unknown v3 command {GetType().Name}"),
        };
        output.WriteByte((byte)fields.Kind);
        foreach (long number in fields.Numbers)
        {
            output.WriteNumber(number);
        }

        (this as Txn)?.Request.WriteTo(output);
        (this as Import)?.Request.WriteTo(output);
    }

    /// <summary>Switches the v3 API on for good.</summary>
    public sealed record Enable : V3Command;

    /// <summary>A transaction that has passed <see cref="TxnRules"/>. A single put or delete is one too.</summary>
    public sealed record Txn(TxnRequest Request) : V3Command;

    public sealed record Compact(long Revision) : V3Command;

    public sealed record Grant(long Id, long TtlSeconds) : V3Command;

    public sealed record KeepAlive(long Id) : V3Command;

    /// <param name="CheckedRevision">The client may delete the keys that the lease had then. A later key stops the command.</param>
    public sealed record Revoke(long Id, long CheckedRevision) : V3Command;

    /// <param name="LedFor">How long the leader that proposes this has led.</param>
    public sealed record ExpireLeases(TimeSpan LedFor) : V3Command;

    public sealed record Import(ImportRequest Request) : V3Command;
}
