using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Heap;

/// <summary>The output of a request that is among the <see cref="OpenAnswers"/> only while it has much to send.</summary>
internal sealed class AnswerFlow(OpenAnswers answers, HttpContext context) : IDisposable
{
    private OpenAnswers.Answer? _answer;

    /// <inheritdoc cref="OpenAnswers.BeginAsync"/>
    public async ValueTask BeginLargeAsync(long workBytes, CancellationToken cancel) =>
        _answer ??= await answers.BeginAsync(context, workBytes, cancel);

    public void EndLarge()
    {
        _answer?.Dispose();
        _answer = null;
    }

    /// <summary>Counts the time of a flush as the client's delay.</summary>
    public ValueTask<FlushResult> WaitAsync(ValueTask<FlushResult> flush) => _answer is null ? flush : WaitAsync(flush, _answer.Client);

    public void Dispose() => EndLarge();

    private static async ValueTask<FlushResult> WaitAsync(ValueTask<FlushResult> flush, AwaitedClient client)
    {
        client.BeginWait();
        var result = await flush;
        client.EndWait();
        return result;
    }
}
