using Coreutil.Applets.Etcdctl3;
using Coreutil.Applets.Etcdctl3.Commands;

namespace Coreutil.Tests.Etcdctl3;

// The commands put, get and del read their words in the same way outside a transaction.
public sealed class TxnSyntaxTests
{
    [Theory]
    [InlineData("""value("k") != 'a\'""", @"Value NotEqual a\ 0 0 0 0")]
    [InlineData("""version("k") = 3""", "Version Equal  3 0 0 0")]
    [InlineData("""create("k") < 4""", "Create Less  0 4 0 0")]
    [InlineData("""mod("k") > 5""", "Mod Greater  0 0 5 0")]
    [InlineData("""lease("k") = 10""", "Lease Equal  0 0 0 16")]
    public void A_comparison_fills_the_field_of_its_target(string line, string expected)
    {
        var read = TxnSyntax.ReadComparison(line);

        string numbers = $"{read.Version} {read.CreateRevision} {read.ModRevision} {read.Lease}";
        Assert.Equal(expected, $"{read.Target} {read.Result} {read.Value.ToStringUtf8()} {numbers}");
    }

    [Theory]
    [InlineData("k = 1")]
    [InlineData("""size("k") = 1""")]
    [InlineData("""mod("k") >= 1""")]
    [InlineData("""mod("k") = one""")]
    [InlineData("""value("k") = two words""")]
    [InlineData("""value("\q") = 1""")]
    public void A_comparison_is_never_guessed(string line) => Assert.Throws<Failure>(() => TxnSyntax.ReadComparison(line));

    [Theory]
    [InlineData("del a", "61-")]
    [InlineData("del a c", "61-63")]
    [InlineData("del a --prefix", "61-62")]
    [InlineData("del a --from-key", "61-00")]
    [InlineData("del a --from-key=false", "61-")]
    [InlineData("del '' --prefix", "00-00")]
    [InlineData("""del "a\xff" --prefix""", "61FF-62")]
    [InlineData("""del "\xff" --prefix""", "FF-00")]
    public void A_delete_takes_exactly_the_named_range(string line, string bytes)
    {
        var request = TxnSyntax.ReadOperation(line).RequestDeleteRange;

        Assert.Equal(bytes, $"{Convert.ToHexString(request.Key.Span)}-{Convert.ToHexString(request.RangeEnd.Span)}");
    }

    [Theory]
    [InlineData("get a", false)]
    [InlineData("get a --consistency s", true)]
    public void A_read_asks_a_quorum_unless_it_is_told_otherwise(string line, bool isLocal) =>
        Assert.Equal(isLocal, TxnSyntax.ReadOperation(line).RequestRange.Serializable);

    [Theory]
    [InlineData("rm a")]
    [InlineData("del a --dry-run")]
    [InlineData("del a b c")]
    [InlineData("del a b --prefix")]
    [InlineData("del a --prefix --from-key")]
    [InlineData("put a")]
    [InlineData("put a v --ignore-value")]
    [InlineData("put a v --lease soon")]
    [InlineData("get a --order up")]
    public void A_request_is_never_guessed(string line) => Assert.Throws<Failure>(() => TxnSyntax.ReadOperation(line));
}
