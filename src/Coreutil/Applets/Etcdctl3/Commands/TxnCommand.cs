using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Applets.Etcdctl3.Commands;

/// <summary>Reads comparisons, the requests for success and those for failure. An empty line ends each part.</summary>
internal static class TxnCommand
{
    public static Verb Create() => new("txn", "", "run the transaction on standard input", RunAsync)
    {
        Flag.Switch("interactive", "ask for each part", "false", "-i"),
    };

    private static async Task RunAsync(Call call)
    {
        var input = call.Context.IsInputTerminal ? call.Context.In : new StringReader(Decode(await call.ReadInputAsync()));
        var request = new TxnRequest();
        await ReadPartAsync("compares:", line => request.Compare.Add(TxnSyntax.ReadComparison(line)));
        await ReadPartAsync("success requests (get, put, del):", line => request.Success.Add(TxnSyntax.ReadOperation(line)));
        await ReadPartAsync("failure requests (get, put, del):", line => request.Failure.Add(TxnSyntax.ReadOperation(line)));
        await call.ShowAsync("KV/Txn", request, TxnResponse.Parser, call.Text.Of);

        async Task ReadPartAsync(string prompt, Action<string> add)
        {
            if (call.Given.IsOn("interactive"))
            {
                call.Printer.Say(prompt);
            }

            while (Demand(await input.ReadLineAsync(call.Cancel).AsTask().WaitAsync(call.Cancel)) is { Length: > 0 } line)
            {
                add(line);
            }
        }
    }

    private static string Decode(byte[] input)
    {
        if (TextFile.LacksMark(input))
        {
            throw new Failure($"standard input: {TextFile.MissingMark}", Failure.InvalidInput);
        }

        bool hasMark = input.AsSpan().StartsWith(TextFile.EncodingOf(input).Preamble);
        return hasMark ? TextFile.Decode(input, "standard input").Text : RawText.Decode(input);
    }

    private static string Demand(string? line) =>
        line?.Trim() ?? throw new Failure("EOF: end each of the three parts of a transaction with an empty line", Failure.InvalidInput);
}
