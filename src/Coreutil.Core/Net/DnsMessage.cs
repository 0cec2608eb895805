using System.Collections.Immutable;
using System.Text;
using DnsClient;

namespace Coreutil.Core.Net;

/// <summary>The address of a service (RFC 2782).</summary>
public sealed record SrvRecord(string Target, int Port, int Priority, int Weight)
{
    /// <summary>False if the target is the root, which means that the domain does not have the service. Also false if the target is no host name.</summary>
    public bool HasHost => Uri.CheckHostName(Target) != UriHostNameType.Unknown;
}

/// <summary>
/// The part of RFC 1035 that a look-up of SRV records needs. DnsClient reads the replies, but its <c>LookupClient</c> does not send the
/// queries, because it does not connect its UDP socket: it accepts a reply from any address, and waits for its timeout at a closed port.
/// It also follows a pointer beyond the end of a reply, and makes a host name of what an earlier user has left in its pooled buffer.
/// </summary>
internal static class DnsMessage
{
    private const int HeaderSize = 12;
    private const int TypeAndClassSize = 4;
    private const int ClassAndTtlSize = 6;
    private const ushort Srv = 33;
    private const ushort Internet = 1;
    private const ushort Response = 0x8000;
    private const ushort ResponseCode = 0x000f;
    private const ushort RecursionDesired = 0x0100;
    private const ushort Truncated = 0x0200;
    private const int LongestLabel = 63;

    public static byte[] Query(ushort id, string name)
    {
        var message = new List<byte>();
        foreach (ushort field in (ushort[])[id, RecursionDesired, 1, 0, 0, 0])
        {
            Add(message, field);
        }

        foreach (string label in name.TrimEnd('.').Split('.'))
        {
            byte[] bytes = Encoding.ASCII.GetBytes(label);
            if (bytes.Length is 0 or > LongestLabel)
            {
                throw new FormatException($"{name} is no domain name");
            }

            message.Add((byte)bytes.Length);
            message.AddRange(bytes);
        }

        message.Add(0);
        Add(message, Srv);
        Add(message, Internet);
        return [.. message];
    }

    /// <summary>Reads a reply. Null if it does not belong to the query with this id.</summary>
    /// <exception cref="IOException">The reply is damaged.</exception>
    public static DnsAnswer? Read(ReadOnlySpan<byte> reply, ushort id)
    {
        if (reply.Length < HeaderSize)
        {
            return null;
        }

        // The reader follows the pointers of names up to the end of its array, so the array must end with the message.
        byte[] message = reply.ToArray();
        var header = new DnsDatagramReader(message);
        ushort replyId = header.ReadUInt16NetworkOrder();
        ushort flags = header.ReadUInt16NetworkOrder();
        ushort questions = header.ReadUInt16NetworkOrder();
        ushort answers = header.ReadUInt16NetworkOrder();
        if (replyId != id || (flags & Response) == 0)
        {
            return null;
        }

        try
        {
            return new DnsAnswer(flags & ResponseCode, (flags & Truncated) != 0, ReadRecords(message, questions, answers));
        }
        catch (Exception damage) when (damage is DnsResponseParseException or ArgumentException)
        {
            throw new IOException("the server answered with a damaged message", damage);
        }
    }

    private static ImmutableArray<SrvRecord> ReadRecords(byte[] message, int questions, int answers)
    {
        var reader = new DnsDatagramReader(message, HeaderSize);
        for (int question = 0; question < questions; question++)
        {
            reader.ReadLabels();
            reader.Advance(TypeAndClassSize);
        }

        var records = ImmutableArray.CreateBuilder<SrvRecord>();
        for (int answer = 0; answer < answers; answer++)
        {
            reader.ReadLabels();
            ushort type = reader.ReadUInt16NetworkOrder();
            reader.Advance(ClassAndTtlSize);
            ushort length = reader.ReadUInt16NetworkOrder();
            if (type == Srv)
            {
                records.Add(ReadSrv(new DnsDatagramReader(message, reader.Index)));
            }

            reader.Advance(length);
        }

        return records.ToImmutable();
    }

    private static SrvRecord ReadSrv(DnsDatagramReader reader)
    {
        ushort priority = reader.ReadUInt16NetworkOrder();
        ushort weight = reader.ReadUInt16NetworkOrder();
        ushort port = reader.ReadUInt16NetworkOrder();
        return new SrvRecord(reader.ReadDnsName().Value.TrimEnd('.'), port, priority, weight);
    }

    private static void Add(List<byte> message, ushort field)
    {
        message.Add((byte)(field >> 8));
        message.Add((byte)field);
    }
}

/// <param name="Code">The response code of RFC 1035: 0 for success, 3 for an unknown name.</param>
internal sealed record DnsAnswer(int Code, bool IsTruncated, ImmutableArray<SrvRecord> Records);
