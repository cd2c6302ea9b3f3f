part(serve
  COLD http_server.cpp prometheus.cpp
  USES base energy measure meter store
  TESTS http_server_test.cpp prometheus_test.cpp)
