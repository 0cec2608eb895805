using Coreutil.Core.Net;
using Coreutil.Etcd.Client;

namespace Coreutil.Tests.Core.Net;

// The parts of RFC 1035 and RFC 2782 that are needed to find a cluster by its domain.
public sealed class SrvResolverTests
{
    [Fact]
    public async Task Records_are_sorted_by_priority_and_have_complete_names()
    {
        using var server = new NameServer(query => NameServer.Reply(query, 0, NameServer.Record(20, 1, 2379, "b", isPointer: true), NameServer.Record(10, 1, 4001, "a.example.com", isPointer: false)));

        var found = await new SrvResolver([server.EndPoint], TimeProvider.System).LookUpAsync("_etcd-client._tcp.example.com", CancellationToken.None);

        Assert.Equal([new("a.example.com", 4001, 10, 1), new("b.example.com", 2379, 20, 1)], found);
    }

    // RFC 2782: a record with a greater weight is selected more often.
    [Fact]
    public async Task Among_equal_priorities_the_greater_weight_comes_first()
    {
        using var server = new NameServer(query => NameServer.Reply(query, 0, NameServer.Record(1, 2, 1, "a", isPointer: true), NameServer.Record(1, 9, 2, "b", isPointer: true)));

        Assert.Equal([2, 1], (await new SrvResolver([server.EndPoint], TimeProvider.System).LookUpAsync("_etcd-client._tcp.example.com", CancellationToken.None)).Select(record => record.Port));
    }

    [Fact]
    public async Task The_next_server_is_asked_if_one_is_unreachable_or_misbehaves()
    {
        var away = new NameServer(query => query);
        away.Dispose();
        using var bad = new NameServer(query => NameServer.Reply(query, 2));
        using var good = new NameServer(query => NameServer.Reply(query, 0, NameServer.Record(1, 1, 2379, "a", isPointer: true)));

        Assert.Single(await new SrvResolver([away.EndPoint, bad.EndPoint, good.EndPoint], TimeProvider.System).LookUpAsync("_etcd-client._tcp.example.com", CancellationToken.None));
        Assert.EndsWith(
            "server misbehaving",
            (await Assert.ThrowsAsync<SrvLookupException>(() => new SrvResolver([bad.EndPoint], TimeProvider.System).LookUpAsync("_x._tcp.example.com", CancellationToken.None))).Message,
            StringComparison.Ordinal);
    }

    // A datagram may be lost, so each server is asked twice.
    [Fact]
    public async Task A_silent_server_is_skipped_after_a_while_and_asked_once_more()
    {
        int asked = 0;
        var time = new SteppedTime();
        using var silent = new NameServer(query => ++asked == 1 ? [] : NameServer.Reply(query, 0, NameServer.Record(1, 1, 2379, "a", isPointer: true)));
        using var bad = new NameServer(query => NameServer.Reply(query, 2));

        var looking = new SrvResolver([silent.EndPoint, bad.EndPoint], time).LookUpAsync("_etcd-client._tcp.example.com", CancellationToken.None);
        await time.PassAsync(TimeSpan.FromSeconds(5));

        Assert.Single(await looking.Soon());
    }

    [Fact]
    public void The_name_servers_come_from_the_systems_configuration()
    {
        string file = Path.GetTempFileName();
        File.WriteAllText(file, "# nameserver 9.9.9.9\nsearch a\nnameserver 10.0.0.1\nnameserver\t10.0.0.2 x\nnameserver nonsense\n");
        Assert.Equal(["10.0.0.1:53", "10.0.0.2:53"], SrvResolver.ServersOf(file).Select(server => $"{server}"));
        File.Delete(file);
        Assert.Equal(["127.0.0.1:53"], SrvResolver.ServersOf(file).Select(server => $"{server}"));
    }

    [Fact]
    public async Task A_truncated_answer_is_requested_again_over_TCP()
    {
        using var server = new NameServer(
            query => NameServer.Reply(query, NameServer.Truncated), query => NameServer.Reply(query, 0, NameServer.Record(1, 1, 2379, "a.example.com", isPointer: false)));

        Assert.Single(await new SrvResolver([server.EndPoint], TimeProvider.System).LookUpAsync("_etcd-client._tcp.example.com", CancellationToken.None));
    }

    [Fact]
    public async Task A_name_without_records_is_reported_as_no_such_host()
    {
        using var server = new NameServer(query => NameServer.Reply(query, 3));

        var failure = await Assert.ThrowsAsync<SrvLookupException>(
            () => new SrvResolver([server.EndPoint], TimeProvider.System).LookUpAsync("_x._tcp.example.com", CancellationToken.None));

        Assert.Equal($"lookup _x._tcp.example.com on {server.EndPoint}: no such host", failure.Message);
    }

    [Fact]
    public async Task One_of_the_two_SRV_names_is_enough_to_find_a_cluster()
    {
        using var server = new NameServer(query => System.Text.Encoding.ASCII.GetString(query).Contains("_etcd-client-ssl", StringComparison.Ordinal)
            ? NameServer.Reply(query, 3)
            : NameServer.Reply(query, 0, NameServer.Record(1, 1, 2379, "a.example.com", isPointer: false)));
        var resolver = new SrvResolver([server.EndPoint], TimeProvider.System);

        Assert.Equal(["http://a.example.com:2379"], await SrvDiscovery.FindAsync(resolver, "example.com", CancellationToken.None));
    }

    [Fact]
    public void A_truncated_message_is_refused()
    {
        byte[] query = DnsMessage.Query(7, "_etcd-client._tcp.example.com");
        byte[] reply = NameServer.Reply(query, 0, NameServer.Record(1, 1, 2379, "b", isPointer: true));

        Assert.NotNull(DnsMessage.Read(reply, 7));
        Assert.Null(DnsMessage.Read(reply, 8));
        const int Header = 12;
        Assert.All(Enumerable.Range(0, Header), length => Assert.Null(DnsMessage.Read(reply.AsSpan(0, length), 7)));
        Assert.All(Enumerable.Range(Header, reply.Length - Header), length => Assert.Throws<IOException>(() => DnsMessage.Read(reply.AsSpan(0, length), 7)));
    }

    [Fact]
    public void A_name_that_points_at_itself_is_refused()
    {
        byte[] query = DnsMessage.Query(7, "a.b");
        // The target of the record is a pointer to itself.
        byte[] reply = [.. NameServer.Reply(query, 0), 0xc0, 12, 0, 33, 0, 1, 0, 0, 0, 0, 0, 8, 0, 1, 0, 1, 0, 80, 0xc0, (byte)(query.Length + 18)];
        reply[7] = 1;

        Assert.Throws<IOException>(() => DnsMessage.Read(reply, 7));
    }

    [Fact]
    public void A_name_that_points_beyond_the_message_is_refused()
    {
        byte[] reply = NameServer.Reply(DnsMessage.Query(7, "a.b"), 0, NameServer.Record(1, 1, 2379, "c", isPointer: true));
        reply[^1] = byte.MaxValue;

        Assert.Throws<IOException>(() => DnsMessage.Read(reply, 7));
    }

    // The resolver asks the next server after an IOException. Any other exception would end the program.
    [Fact]
    public void No_wrong_byte_in_a_reply_causes_another_exception_than_an_IOException()
    {
        byte[] query = DnsMessage.Query(7, "_etcd-client._tcp.example.com");
        byte[] reply = NameServer.Reply(query, 0, NameServer.Record(1, 1, 2379, "xn--bcher-kva", isPointer: true));
        Assert.Equal("xn--bcher-kva.example.com", Assert.Single(DnsMessage.Read(reply, 7)!.Records).Target);

        for (int position = 0; position < reply.Length; position++)
        {
            for (int value = 0; value <= byte.MaxValue; value++)
            {
                byte[] damaged = [.. reply];
                damaged[position] = (byte)value;
                var failure = Record.Exception(() => DnsMessage.Read(damaged, 7));
                Assert.True(failure is null or IOException, $"{value} at {position}: {failure}");
            }
        }
    }

    // Each name once took ten seconds.
    [Fact]
    public async Task The_resolver_does_not_wait_after_a_damaged_message()
    {
        using var server = new NameServer(query => NameServer.Reply(query, 0, NameServer.Record(1, 1, 2379, "a", isPointer: true))[..^3]);

        var failure = await Assert.ThrowsAsync<SrvLookupException>(
            () => new SrvResolver([server.EndPoint], new SteppedTime()).LookUpAsync("_x._tcp.example.com", CancellationToken.None).Soon());

        Assert.EndsWith("the server answered with a damaged message", failure.Message, StringComparison.Ordinal);
    }

    // RFC 2782: the root as the target means that the domain does not provide the service.
    [Fact]
    public async Task An_unavailable_service_does_not_affect_the_others()
    {
        using var server = new NameServer(query => NameServer.Reply(query, 0, System.Text.Encoding.ASCII.GetString(query).Contains("_etcd-client-ssl", StringComparison.Ordinal)
            ? NameServer.Record(0, 0, 0, "", isPointer: false)
            : NameServer.Record(1, 1, 2379, "a.example.com", isPointer: false)));
        var resolver = new SrvResolver([server.EndPoint], TimeProvider.System);

        Assert.Equal(["http://a.example.com:2379"], await SrvDiscovery.FindAsync(resolver, "example.com", CancellationToken.None));
    }
}
