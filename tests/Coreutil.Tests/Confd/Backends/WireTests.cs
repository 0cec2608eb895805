using Coreutil.Confd.Backends;
using Coreutil.Confd.Settings;

namespace Coreutil.Tests.Confd.Backends;

public sealed class WireTests
{
    // Consul's documentation of GET /v1/kv/:key?recurse: values are base64, and the value of a folder is null.
    [Fact]
    public void A_list_of_consul_is_parsed()
    {
        byte[] body = """[{"LockIndex":0,"Key":"app/","Flags":0,"Value":null,"ModifyIndex":2},{"Key":"app/a","Value":"dg=="}]"""u8.ToArray();

        Assert.Equal([new("/app/", ""), new("/app/a", "v")], ConsulAnswer.ReadPairs(body)!.Value);
        Assert.Null(ConsulAnswer.ReadPairs("<html>"u8.ToArray()));
    }

    [Theory]
    [InlineData("127.0.0.1:6379", "127.0.0.1", 6379, 0)]
    [InlineData("redis://host:1/3", "host", 1, 3)]
    [InlineData("host", "host", 6379, 0)]
    [InlineData("[::1]", "::1", 6379, 0)]
    [InlineData("redis://[::1]:7/2/", "::1", 7, 2)]
    [InlineData("::1:7", "::1", 7, 0)]
    public void A_redis_address_names_host_port_and_database(string node, string host, int port, int database) =>
        Assert.Equal(new RedisAddress(host, port, database, null), RedisAddress.Parse(node));

    [Theory]
    [InlineData("rediss://u%40x:p%3a%FF+%@host", "u@x", "p:\u00ff+%", true)]
    [InlineData("redis://u:a/b@c:d@host/0", "u", "a/b@c:d", false)]
    [InlineData("redis://:\u00e9@host", "", "\u00c3\u00a9", false)]
    [InlineData("redis://p@host:6379/0", "", "p", false)]
    [InlineData("REDISS://p@host", "", "p", true)]
    public void A_redis_address_may_have_a_login(string node, string user, string password, bool usesTls)
    {
        var address = RedisAddress.Parse(node);

        Assert.Equal((user, password, usesTls, "host:6379"), (address.User, address.Password, address.UsesTls, address.ToString()));
    }

    [Theory]
    [InlineData("redis://u:s3cret")]
    [InlineData("redis://u:s3cret@host:99999")]
    [InlineData("redis://u:s3cret?@host")]
    [InlineData("redis://host?password=a@s3cret")]
    [InlineData("host/0?password=s3cret")]
    [InlineData("http://u:s3cret@host")]
    [InlineData("host:6379,password=s3cret")]
    [InlineData("host,password=a@s3cret")]
    [InlineData("host;auth=s3cret")]
    [InlineData("host:6379 s3cret")]
    [InlineData("s3cret,1@host:x")]
    public void A_faulty_redis_address_is_refused_without_its_password(string node) =>
        Assert.DoesNotContain("s3cret", Assert.Throws<ConfdException>(() => RedisAddress.Parse(node)).Message, StringComparison.Ordinal);

    [Fact]
    public void A_path_is_the_socket_of_redis() => Assert.Equal("/run/redis.sock", RedisAddress.Parse("/run/redis.sock").Path);
}
