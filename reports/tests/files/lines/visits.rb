# Counts visits in Redis, with a lost update.
require "redis_driver"

def count_visit
  count = call("GET", "visits").to_i
  call("SET", "visits", (count + 1).to_s)
end

server = TCPServer.new("0.0.0.0", 8000)
loop do
  Thread.new(server.accept) do |client|
    count_visit if client.recv(4096).to_s.start_with?("POST /visits")
    client.write("HTTP/1.1 200 OK\r\ncontent-length: 2\r\nconnection: close\r\n\r\nok")
    client.close
  end
end
