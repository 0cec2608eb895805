using System.Collections;
using System.Text.Json;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Applets.Etcdctl3.Output;

/// <summary>
/// Writes JSON as Go does for the types of upstream's client. Unlike in the gateway, numbers and enums are numbers, and the answers about
/// leases and watches have names of their own.
/// </summary>
internal static class JsonForm
{
    /// <param name="value">A message, a list, a scalar, or an object as an array of <see cref="Property"/>.</param>
    public static void Write(Utf8JsonWriter json, object? value)
    {
        switch (value)
        {
            case Property[] properties:
                json.WriteStartObject();
                foreach (var property in properties)
                {
                    json.WritePropertyName(property.Name);
                    Write(json, property.Value);
                }

                json.WriteEndObject();
                break;
            case IList items:
                json.WriteStartArray();
                foreach (object? item in items)
                {
                    Write(json, item);
                }

                json.WriteEndArray();
                break;
            case IMessage message:
                Write(json, PropertiesOf(message));
                break;
            case ByteString bytes:
                json.WriteBase64StringValue(bytes.Span);
                break;
            case string text:
                json.WriteStringValue(text);
                break;
            case Enum named:
                json.WriteNumberValue(ProtoJsonWriter.NumberOf(named));
                break;
            case bool truth:
                json.WriteBooleanValue(truth);
                break;
            default:
                json.WriteRawValue($"{value ?? "null"}");
                break;
        }
    }

    private static Property[] PropertiesOf(IMessage message) => message switch
    {
        ResponseOp => [new("Response", FieldsOf(message))],
        WatchResponse watch =>
        [
            new("Header", watch.Header), new("Events", watch.Events), new("CompactRevision", watch.CompactRevision),
            new("Canceled", watch.Canceled), new("Created", watch.Created),
        ],
        LeaseGrantResponse lease => [.. FieldsOf(lease.Header), new("ID", lease.ID), new("TTL", lease.TTL), new("Error", "")],
        LeaseKeepAliveResponse lease => [.. FieldsOf(lease.Header), new("ID", lease.ID), new("TTL", lease.TTL)],
        LeaseTimeToLiveResponse lease =>
        [
            .. FieldsOf(lease.Header), new("id", lease.ID), new("ttl", lease.TTL), new("granted-ttl", lease.GrantedTTL),
            new("keys", lease.Keys.Count > 0 ? lease.Keys : null),
        ],
        LeaseLeasesResponse list => [.. FieldsOf(list.Header), new("leases", list.Leases)],
        LeaseStatus lease => [new("id", lease.ID)],
        _ => FieldsOf(message),
    };

    private static Property[] FieldsOf(IMessage message) =>
    [
        .. message.Descriptor.Fields.InFieldNumberOrder()
            .Select(field => new Property(field.Name, field.Accessor.GetValue(message)))
            .Where(property => !ProtoJsonWriter.IsDefault(property.Value)),
    ];
}

internal sealed record Property(string Name, object? Value);
