using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using Amazon.Runtime;
using Amazon.Runtime.Internal;
using Amazon.RuntimeDependencies;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>Turns the errors of AWS's SDK into those of confd.</summary>
internal static class SsmFailure
{
    public const string NotSsm = "the server does not answer as AWS does: check the endpoint and the proxy";

    /// <summary>Returns the type of the error that AWS has answered with, or null.</summary>
    public static string? CodeOf(Exception failure) => FindAnswer(failure)?.ErrorCode;

    /// <summary>The failure of a request to SSM.</summary>
    public static ConfdException OfRead(string key, string origin, Exception failure)
    {
        bool refusesKeys = CodeOf(failure) is "ExpiredTokenException" or "ExpiredToken" or "UnrecognizedClientException"
            or "InvalidClientTokenId" or "InvalidSignatureException" or "SignatureDoesNotMatch";
        return Create($"ssm: cannot read {key}: {Describe(failure)} (asked with the credentials of {origin})", failure, refusesKeys);
    }

    /// <summary>The failure to get credentials.</summary>
    public static ConfdException OfSource(AwsSource source, Exception failure)
    {
        bool isRefused = CodeOf(failure) is not null && FindThrottling(failure) is null;
        string advice = source.Advice.Length > 0 ? $": {source.Advice}" : "";
        return Create($"ssm: cannot get the credentials of {source.Origin} ({Describe(failure)}){advice}", failure, isRefused);
    }

    private static ConfdException Create(string message, Exception failure, bool isRefused) => new(message, failure)
    {
        MayPass = true,
        RetryAfter = FindThrottling(failure),
        Refusal = isRefused ? CredentialRefusal.Uncounted : null,
    };

    private static IEnumerable<Exception> ListCauses(Exception failure)
    {
        for (var cause = failure; cause is not null; cause = cause.InnerException)
        {
            yield return cause;
        }
    }

    private static AmazonServiceException? FindAnswer(Exception failure) =>
        ListCauses(failure).OfType<AmazonServiceException>().FirstOrDefault(cause => cause.StatusCode != 0);

    private static TimeSpan? FindThrottling(Exception failure)
    {
        if (FindAnswer(failure) is not { } answer)
        {
            return null;
        }

        var reply = ListCauses(answer).OfType<HttpErrorResponseException>().FirstOrDefault()?.Response;
        _ = RetryConditionHeaderValue.TryParse(reply?.GetHeaderValue("Retry-After"), out var retryAfter);
        bool isThrottled = answer.ErrorCode is "ThrottlingException" or "Throttling" or "TooManyRequestsException";
        return Throttling.AskedPause(isThrottled ? HttpStatusCode.TooManyRequests : answer.StatusCode, retryAfter, date: null);
    }

    /// <summary>The SDK quotes a body that it cannot read, and the further lines for a wrong signature repeat the whole request.</summary>
    private static string Describe(Exception failure)
    {
        if (FindAnswer(failure) is { } answer)
        {
            bool isOfAws = answer.ErrorCode is { Length: > 0 } code && code != $"{answer.StatusCode}";
            return isOfAws ? $"{answer.ErrorCode}: {answer.Message.Split('\n')[0]}" : $"the status {(int)answer.StatusCode}, so {NotSsm}";
        }

        foreach (var cause in ListCauses(failure))
        {
            switch (cause)
            {
                case TimeoutException or OperationCanceledException:
                    return "no answer in time";
                case MissingRuntimeDependencyException:
                    return "confd does not support this kind of login";
                case HttpRequestException { InnerException: SocketException }:
                    // Only this message has the address.
                    return cause.Message;
            }
        }

        return failure.GetBaseException().Message.Split('\n')[0];
    }
}
